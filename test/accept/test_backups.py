"""
Two programs take regular backups into a bucket, while everything goes wrong in turn. The newest
good backup is never older than two intervals plus the outage of the bucket, and the alert says so
in time.

The clock is imitated: an interval of 15 minutes lasts 7.5 seconds. Promtool evaluates the unchanged
rules on the metrics that the servers had in each imitated minute.
"""
# packages: prometheus

import calendar
import contextlib
import glob
import json
import os
import re
import subprocess
import sys
import threading
import time
import urllib.request

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

from bucket import Bucket, Refusal
from regular_backups import RegularBackups, write_file
from tap import case, expect, expect_equal, run, wait_until

MINUTE = 0.5
INTERVAL = 15 * MINUTE
OUTAGE = 60 * MINUTE
KILLS = 3
SIZE = 18 * 1024 * 1024  # two parts
URL = "s3://vault/main"
SERIES = 'kvapp_problem{problem="backup_overdue"'
ALERT = ('ALERTS{alertname="KvappBackupOverdue", alertstate="firing", severity="warning", '
         'job="kvapp", cluster="main"}')


class WatchedBucket(Bucket):
    """Notes when each backup was taken, by its name, and when it was complete."""

    def __init__(self):
        super().__init__()
        self.arrivals = []

    def store(self, key, body):
        super().store(key, body)
        taken = calendar.timegm(time.strptime(key.split("-")[1], "%Y%m%dT%H%M%SZ"))
        self.arrivals.append((taken, time.time()))

    def wait_for_more(self):
        count = len(self.arrivals)
        wait_until(lambda: len(self.arrivals) > count, 4 * INTERVAL, "another backup")


class Scraper(threading.Thread):
    """Has, for each server and minute, whether backups were overdue."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.values = {server: [] for server in cluster.servers}
        self.began = time.time()
        self.ended = threading.Event()

    def minute_of(self, moment):
        return int((moment - self.began) / MINUTE)

    def run(self):
        while not self.ended.wait(MINUTE / 2):
            for server, values in self.values.items():
                try:
                    with urllib.request.urlopen("http://%s/metrics" % server.http_address,
                                                timeout=5) as page:
                        value = re.search(re.escape(SERIES) + r"} (\d)", page.read().decode())[1]
                except OSError:
                    value = "stale"
                values += [value] * (self.minute_of(time.time()) + 1 - len(values))

    def check_alert(self, path, firing):
        """`firing` says for some minutes whether the alert must fire."""
        series = [{"series": '%s, job="kvapp", cluster="main", instance="%d"}' % (SERIES, one.id),
                   "values": " ".join(values)} for one, values in self.values.items()]
        checks = [{"expr": 'ALERTS{alertstate="firing"}', "eval_time": "%dm" % minute,
                   "exp_samples": [{"labels": ALERT, "value": 1}] if fires else []}
                  for minute, fires in firing.items()]
        write_file(path, json.dumps({
            "rule_files": [os.path.join(ROOT, "monitoring", "kvapp.rules.yml")],
            "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": checks}]}))
        done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, check=False)
        expect_equal(done.returncode, 0, "promtool's exit status, after %r" % (done,))


def fetched(program):
    """The bytes in its temporary file, which it has only while it takes a backup."""
    for path in glob.glob("/proc/%d/fd/*" % program.process.pid):
        with contextlib.suppress(OSError):
            if "kvapp-backup-" in os.readlink(path):
                return os.stat(path).st_size
    return 0


def kill_the_program_that_uploads(bucket, programs):
    uploads, killed = threading.Event(), threading.Event()

    def hold(_method, query):
        if query.get("partNumber") == "2":
            uploads.set()
            killed.wait(30)

    usual, bucket.on_request = bucket.on_request, hold
    expect(uploads.wait(4 * INTERVAL), "an upload begins")
    program = max(programs, key=fetched)
    program.kill()
    bucket.on_request = usual
    killed.set()
    bucket.wait_for_more()  # The other one has taken over.
    program.start()


def kill_the_server_that_sends(bucket, cluster, programs):
    leader = cluster.wait_leader()
    deadline = time.monotonic() + 10 * INTERVAL
    while not any(0 < fetched(program) < SIZE / 2 for program in programs):
        expect(time.monotonic() < deadline, "a backup begins")
        time.sleep(0.002)
    leader.kill()
    bucket.wait_for_more()
    leader.start()
    cluster.wait_settled()


def refuse_for_an_hour(bucket):
    """Returns when the outage began."""
    def refuse(_method, _query):
        raise Refusal(503, "ServiceUnavailable")

    time.sleep(INTERVAL / 2)
    began = time.time()
    usual, bucket.on_request = bucket.on_request, refuse
    time.sleep(OUTAGE)
    bucket.on_request = usual
    bucket.wait_for_more()
    return began


@case(timeout=400)
def the_newest_backup_stays_young_or_the_alert_fires(env):
    cluster = env.cluster()
    with cluster.client() as client:
        for number in range(36):
            client.put(b"%d" % number, os.urandom(SIZE // 36))
    password = os.path.join(env.folder, "password")

    def set_password(word):
        done = env.client(cluster, "acl", "setuser", "saver", "reset", "on", ">" + word, "%R~*",
                          "+sync")
        expect_equal(done.returncode, 0, "exit status of %r" % (done,))
        write_file(password, word)

    set_password("one")
    words = ["--user", "saver", "--password-file", password, "--every", "%gs" % INTERVAL, "--keep",
             "3", URL]
    scraper = Scraper(cluster)
    scraper.start()
    with WatchedBucket() as bucket, \
            RegularBackups(env, cluster, *words, variables=bucket.variables()) as first, \
            RegularBackups(env, cluster, *words, variables=bucket.variables()) as second:
        bucket.wait_for_more()
        for _ in range(KILLS):
            kill_the_program_that_uploads(bucket, (first, second))
        bucket.wait_for_more()
        set_password("two")  # Each killed server then forces a new login.
        for _ in range(KILLS):
            kill_the_server_that_sends(bucket, cluster, (first, second))
        outage = refuse_for_an_hour(bucket)
        bucket.wait_for_more()
        expect_equal(env.run("verify", URL, environment=bucket.variables()).returncode, 0, "verify")
    scraper.ended.set()
    scraper.join()

    firing = dict.fromkeys(range(scraper.minute_of(outage)), False)
    for (taken, _), (_, replaced) in zip(bucket.arrivals, bucket.arrivals[1:]):
        print("# a backup became %.0f minutes old" % ((replaced - taken) / MINUTE))
        has_outage = taken < outage < replaced
        expect(replaced - taken < 2 * INTERVAL + has_outage * OUTAGE, "it was replaced in time")
        if has_outage:
            # Five minutes for the alert's wait, for scrapes, and for the name's whole seconds.
            late = range(scraper.minute_of(taken + 2 * INTERVAL) + 5, scraper.minute_of(replaced))
            expect(len(late) > 20, "the outage was long enough for the alert")
            firing.update(dict.fromkeys(late, True))
            firing[scraper.minute_of(replaced) + 10] = False
    scraper.check_alert(os.path.join(env.folder, "alerts.yml"), firing)
    output = first.output() + second.output()
    expect(bucket.secret not in output and bucket.key_id not in output, "no key is in the output")


if __name__ == "__main__":
    run()
