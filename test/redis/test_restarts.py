"""Workers take jobs with BLPOP and BLMOVE at all servers, while these are restarted."""

import os
import select
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from cluster import Environment
from tap import case, expect, expect_equal, run, wait_until

RESTARTS = 10  # of each server


class Client(threading.Thread):
    """Asks one server again and again. When it is gone, connects anew."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address = address
        self.is_over = False
        self.unknown = []
        self.start()

    def run(self):
        while not self.is_over:
            try:
                with resp.Connection(self.address, timeout=30) as connection:
                    while not self.is_over:
                        self.work(connection)
            except (OSError, resp.Closed):
                time.sleep(0.01)

    def work(self, connection):
        raise NotImplementedError

    def end(self):
        self.is_over = True
        self.join(40)
        expect(not self.is_alive(), "the client has ended")


class Worker(Client):
    def __init__(self, address, request):
        self.request = request
        self.jobs = []
        super().__init__(address)

    def work(self, connection):
        answer = connection.ask(*self.request)
        if isinstance(answer, resp.Error):
            if answer.code == "UNKNOWN":
                self.unknown.append(answer)
            time.sleep(0.01)
        elif answer is not None:
            self.jobs.append(answer[1] if isinstance(answer, list) else answer)


class Producer(Client):
    """Notes a push without an answer as uncertain."""

    def __init__(self, address, name):
        self.name_of_jobs = name
        self.count = 0
        self.stored = set()
        super().__init__(address)

    def work(self, connection):
        self.count += 1
        job = b"%s%d" % (self.name_of_jobs, self.count)
        if isinstance(connection.ask("RPUSH", "jobs", job), int):
            self.stored.add(job)


def serves_again(server):
    wait_until(lambda: server.status() is not None, 20, "it serves again")


@case()
def a_new_request_does_not_wait_for_the_open_ones_of_a_stopping_server(env: Environment) -> None:
    cluster = env.cluster()
    leader = cluster.wait_settled()
    address = leader.client_address
    with resp.Connection(address) as writer, resp.Connection(address) as late:
        for follower in cluster.followers():
            follower.pause()
        writer.send(resp.encode("SET", "open", "1"))
        expect_equal(late.ask("PING"), b"PONG", "the reply before the shutdown")
        leader.expected_end = True
        leader.ask_to_end()
        wait_until(lambda: "stopping" in leader.log(), 20, "the shutdown begins")
        late.send(resp.encode("PING"))
        ready, _, _ = select.select([writer.socket, late.socket], [], [], 20)
        expect(late.socket in ready, "the new request's connection is closed first")
        expect(isinstance(writer.receive(), resp.Error), "the open request still gets its reply")
    expect_equal(leader.wait(), 0, "the server's exit status")


@case(timeout=280)
def no_job_is_lost_while_all_servers_are_restarted(env):
    cluster = env.cluster()
    requests = [("BLPOP", "jobs", 1), ("BLPOP", "other", "jobs", 0),
                ("BLMOVE", "jobs", "done", "LEFT", "RIGHT", 1)]
    workers = [Worker(address, request) for address in cluster.client_addresses
               for request in requests]
    producers = [Producer(address, b"%d-" % number)
                 for number, address in enumerate(cluster.client_addresses)]
    for _ in range(RESTARTS):
        for server in cluster.servers:
            time.sleep(0.2)
            expect_equal(server.terminate(), 0, "the server's exit status")
            server.start()
            serves_again(server)
            cluster.wait_leader()
    for producer in producers:
        producer.end()
    with resp.Connection(cluster.client_addresses[0]) as connection:
        wait_until(lambda: connection.ask("LLEN", "jobs") == 0, 30, "all jobs are taken")
        for worker in workers:
            worker.is_over = True
        while any(worker.is_alive() for worker in workers):
            connection.ask("RPUSH", "jobs", "end")
            time.sleep(0.02)
    jobs = [job for worker in workers for job in worker.jobs if job != b"end"]
    stored = set().union(*(producer.stored for producer in producers))
    unknown = [answer for worker in workers for answer in worker.unknown]
    print("# %d jobs, %d of which were pushed for certain" % (len(jobs), len(stored)))
    expect_equal(len(jobs), len(set(jobs)), "no job was done twice")
    expect_equal(stored - set(jobs), set(), "lost jobs; unknown answers: %r" % unknown)


if __name__ == "__main__":
    run()
