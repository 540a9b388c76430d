"""
Three servers as Kubernetes runs them, without Kubernetes: they have the environment that
deploy/kubernetes.yaml gives them, keep their names, and get a new address at each start. A small
name server tells the present addresses. With Helm, the other containers of the chart run, too.

Everything happens in network namespaces that the test makes for itself.
"""
# packages: iproute2 openssl util-linux

import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from bucket import Bucket
from certificates import Authority
from cluster import Environment, die_with_parent, environment_of
from manual import commands_of, examples_of
from migrating import Process
from tap import case, expect, expect_equal, run, wait_until

import chart
from pod_network import Pod, Pods, Writer, container_of, start_network, write_secret


@case(timeout=120, alone=True)
def servers_find_each_other_in_any_order_at_new_addresses(env):
    with Pods(env) as pods:
        pods.start_all()
        expect_equal(pods.ids(), [1, 2, 3], "members")
        expect_equal(pods.client("put", "planet", "earth").stdout, b"OK\n", "a write")
        for _ in range(3):
            for pod in pods.all:
                pod.stop()
            took = pods.start_all()
            print("# a write took %.2f s from the start of the second server" % took)
            expect(took < 2, "writes work soon after the second server has started", took)
            expect_equal(pods.client("get", "planet").stdout, b"earth\n", "the value")
        expect_equal(pods.ids(), [1, 2, 3], "members")


@case(timeout=120)
def only_the_job_of_the_installation_founds_a_cluster(env):
    found = chart.objects({})
    for later in (chart.objects({}, "--is-upgrade"), chart.objects({"skipFounding": True})):
        expect_equal([one for one in later if one["kind"] == "Job"], [], "the jobs")
    write_secret(env, "kvapp-founding", chart.find(found, "ConfigMap")["data"])
    words, variables = container_of(env, chart.pod_of(chart.find(found, "Job")), "found")
    with Pods(env, chart.pod_of(chart.find(found, "StatefulSet"))) as pods:
        for _ in ("installation", "loss of all volumes"):
            for pod in pods.all:
                pod.start()
            for pod in pods.all:
                wait_until(lambda pod=pod: "`kvapp client found`" in pod.log(), 20, "what to do")
            stranger = env.run("client", "--cluster", pods.cluster, "found")
            expect(b"refuses" in stranger.stderr, "a stranger founds no cluster", stranger)
            expect(not any(pod.is_ready() for pod in pods.all), "the servers wait")
            job = env.run(*words, environment=variables, timeout=70)
            expect_equal(job.returncode, 0, job)
            pods.wait_ready()
            expect_equal(pods.client("put", "planet", "earth").stdout, b"OK\n", "a write")
            for pod in pods.all:
                pod.stop()
                pod.lose_volume()
                os.remove(pod.log_path)


@case(timeout=120)
def a_rolling_update_under_load_fails_no_call_and_loses_nothing(env):
    with Pods(env) as pods:
        pods.start_all()
        writers = [Writer(pods, "w%d" % number) for number in range(3)]
        for writer in writers:
            writer.start()
        for pod in reversed(pods.all):
            expect_equal(pod.stop(), 0, "exit status")
            pod.start()
            wait_until(pod.is_ready, 30, "it is ready")
        count = sum(writer.finish(pods) for writer in writers)
        print("# %d writes, of which the slowest took %.2f s"
              % (count, max(writer.slowest for writer in writers)))
        expect(count > 100, "there was load", count)


@case(timeout=120)
def pods_of_nodes_that_vanish_go_on_elsewhere(env):
    with Pods(env) as pods:
        pods.start_all()
        writer = Writer(pods, "w")
        writer.start()
        for pod in pods.all:
            pod.vanish()
            pod.start()
            begun = time.monotonic()
            wait_until(pod.is_ready, 30, "it is ready")
            print("# ready after %.1f s" % (time.monotonic() - begun))
        writer.finish(pods)
        print("# the slowest write took %.2f s" % writer.slowest)


@case(timeout=120)
def a_pod_with_a_lost_volume_comes_back_under_a_new_id(env):
    with Pods(env) as pods:
        pods.start_all()
        writer = Writer(pods, "w")
        writer.start()
        lost = pods.all[1]
        lost.stop(signal.SIGKILL)
        lost.lose_volume()
        lost.start()
        wait_until(lost.is_ready, 30, "it is ready")
        writer.finish(pods)
        expect_equal(pods.ids(), [1, 3, 1002], "members")


@case(timeout=120)
def pods_of_kubectl_scale_wait_until_they_are_added(env):
    with Pods(env) as pods:
        pods.start_all()
        pods.all += [Pod(env, pods.names, number, pods.template) for number in (3, 4)]
        for pod in pods.all[3:]:
            pod.start()
        pods.admit(pods.all[3:], commands_of("KUBERNETES.md", "More servers"))
        expect_equal(pods.all[4].stop(), 0, "exit status")
        pods.all[4].start()
        pods.wait_ready()
        expect_equal(pods.ids(), [1, 2, 3, 1004, 1005], "members")


@case(timeout=120)
def the_certificate_of_the_manual_serves_all_pods(env):
    words = shlex.split(chart.from_manual(r"\$ kvapp (cert .*?)\n"))
    secret = os.path.join(env.folder, "kvapp-tls")
    expect_equal(env.run(*words, "--dir", secret).returncode, 0, "status of kvapp cert")
    name = "server-kvapp.default.svc"
    found = chart.objects({"tls": {"secret": "kvapp-tls", "authority": "ca.pem",
                                   "certificate": name + ".pem", "key": name + "-key.pem"}})
    with Pods(env, chart.pod_of(chart.find(found, "StatefulSet"))) as pods:
        pods.start_all()
        lost = pods.all[0]
        lost.stop()
        lost.lose_volume()
        lost.start()
        wait_until(lost.is_ready, 30, "it is ready")
        expect_equal(pods.ids(), [2, 3, 1001], "members")


def run_until(env, container, condition, what):
    """Runs a container that never ends by itself."""
    words, variables = container
    with subprocess.Popen([env.binary] + words, env=environment_of(**variables),
                          stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as process:
        try:
            wait_until(condition, 30, what)
        finally:
            process.kill()


@case(timeout=120)
def the_password_is_required_before_the_job_has_run(env: Environment) -> None:
    write_secret(env, "kvapp-users", {"password": "secret"})
    found = chart.objects({"users": {"secret": "kvapp-users"}})
    with Pods(env, chart.pod_of(chart.find(found, "StatefulSet"))) as pods:
        pods.start_all()
        expect_equal(pods.all[0].execute("client", "list").returncode, 0, "with the password")
        refused = env.run("client", "--cluster", pods.cluster, "list")
        expect(refused.returncode != 0 and b"password" in refused.stderr, "without it", refused)


@case(timeout=120)
def all_containers_work_with_required_certificates_and_a_new_password(env):
    def write_users(password):
        commands = chart.from_manual(r"\$ cat commands\n(.*?\n) +\$ ")
        commands = commands.replace("a long password", password)
        write_secret(env, "kvapp-users", {"password": password + "\n", "commands": commands})

    def container(kind):
        return container_of(env, chart.pod_of(chart.find(found, kind)), kind)

    def complete(kind):
        words, variables = container(kind)
        done = env.run(*words, environment=variables, timeout=70)
        expect_equal(done.returncode, 0, "status of the %s, which said %r" % (kind, done.stderr))

    authority = Authority(env.folder)
    own = authority.sign("kvapp", names="DNS:*.kvapp-members.default.svc", purposes="serverAuth")
    trusted, own = (pathlib.Path(path).read_text("ascii") for path in (authority.path, own))
    write_secret(env, "kvapp-tls", {"ca.crt": trusted, "tls.crt": own, "tls.key": own})
    write_users("first")
    found = chart.objects({**chart.EVERYTHING, "extraEnv": [], "skipFounding": True})
    with Pods(env, chart.pod_of(chart.find(found, "StatefulSet"))) as pods:
        pods.start_all()
        complete("Job")
        done = pods.all[0].execute("client", "acl", "setuser", "default", "-x", stdin=b">second")
        expect_equal(done.returncode, 0, "status of acl setuser")
        write_users("second")
        for kind in ("Job", "Pod", "CronJob"):
            complete(kind)
        expect(pods.all[0].execute("client", "list").returncode != 0, "the old password has ended")
        backups = pathlib.Path(env.folder, "Deployment", "backups")
        run_until(env, container("Deployment"), lambda: list(backups.glob("*.backup")), "a backup")


@case(timeout=120)
def backups_reach_a_bucket_with_keys_in_variables_or_in_a_file(env):
    authority = Authority(env.folder)
    with Pods(env) as pods, Bucket(authority.sign("bucket")) as bucket:
        pods.start_all()
        write_secret(env, "bucket", {
            **bucket.variables(), "ca": pathlib.Path(authority.path).read_text("ascii"),
            "file": "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n"
                    % (bucket.key_id, bucket.secret)})
        for prefix, key in (("variables", ""), ("file", "file")):
            found = chart.objects({"backup": {
                "enabled": True, "bucket": "s3://vault/" + prefix, "endpoint": bucket.url,
                "secret": "bucket", "authorityKey": "ca", "credentialsKey": key}})
            run_until(env, container_of(env, chart.pod_of(chart.find(found, "Deployment")), prefix),
                      lambda prefix=prefix: any(prefix + "/" in name for name in bucket.keys()),
                      "a backup in " + prefix)


@case(timeout=120)
def two_lost_volumes_change_nothing_until_a_person_decides(env):
    with Pods(env) as pods:
        pods.start_all()
        pods.client("put", "planet", "earth")
        for pod in pods.all[:2]:
            pod.stop()
            pod.lose_volume()
        for pod in pods.all[:2]:
            pod.start()
        expect_equal(pods.client("put", "planet", "mars", timeout=5).returncode, 3, "exit status")
        for pod in pods.all:
            wait_until(lambda pod=pod: "`kvapp recover`" in pod.log(), 20, "what to do")
        expect(not any(pod.is_ready() for pod in pods.all), "nobody is ready")
        # A person decides, as docs/KUBERNETES.md says under "Most volumes are lost".
        for pod in pods.all:
            pod.stop()
        left = pods.all[2]
        expect_equal(env.run("recover", "--yes", left.volume).returncode, 0, "status of recover")
        for pod in pods.all:
            pod.start()
        wait_until(left.is_ready, 30, "it leads alone")
        pods.admit(pods.all[:2], commands_of("KUBERNETES.md", "Most volumes are lost"))
        expect_equal(pods.ids(), [3, 1001, 1002], "members")
        expect_equal(pods.client("get", "planet").stdout, b"earth\n", "the value")


@case(timeout=120)
def a_backup_from_a_pod_is_restored_as_the_manual_says(env):
    with Pods(env) as pods:
        pods.start_all()
        pods.client("put", "planet", "earth")
        backup = pods.all[1].execute("client", "backup", "-").stdout
        for pod in pods.all:
            pod.stop()
            pod.lose_volume()
        first = pods.all[0]
        done = env.run("restore", "-", "--data-dir", first.volume, "--cluster",
                       first.environment["KVAPP_BIND"], stdin=backup)
        expect_equal(done.returncode, 0, "status of restore, which said %r" % done.stderr)
        for pod in pods.all:
            pod.start()
        wait_until(first.is_ready, 30, "it leads alone")
        pods.admit(pods.all[1:], commands_of("KUBERNETES.md", "Restore a backup"))
        expect_equal(pods.client("get", "planet").stdout, b"earth\n", "the value")


@case(timeout=120)
def the_other_commands_of_the_manual_work_in_their_pods(env: Environment) -> None:
    write_secret(env, "kvapp-users", {"password": "first"})
    found = chart.objects({"users": {"secret": "kvapp-users"},
                           "backup": {"enabled": True, "logEvery": "1s"}})
    words, variables = container_of(env, chart.pod_of(chart.find(found, "Deployment")), "backup")
    archive = pathlib.Path(env.folder, "backup", "backups")
    with Pods(env, chart.pod_of(chart.find(found, "StatefulSet"))) as pods:
        pods.start_all()
        Process(env, ["kvapp", *words], env.binary, **variables)
        wait_until(lambda: list(archive.glob("*.backup")), 30, "a backup")
        for mistake in (("put", "planet", "earth"), ("flushall",)):
            expect_equal(pods.all[0].execute("client", *mistake).returncode, 0, mistake[0])
        revision = int(wait_until(lambda: re.findall(
            rb"(\d+) +\S+ +FLUSHALL", env.run("inspect", archive, "--command", "flush").stdout),
            30, "the archive has the mistake")[0])
        for example in examples_of("KUBERNETES.md"):
            if (example.command.startswith("kubectl exec ") and example.heading != "Users"
                    and " member add " not in example.command
                    and "shard" not in example.heading):  # Other cases run those.
                pods.paste(example.command.replace("4711", str(revision - 1))
                           .replace(" /backups", f" {archive}"), variables)
        for backup in (archive / "before-4712.backup", pathlib.Path(env.folder, "monday.kvapp")):
            expect_equal(env.run("verify", backup).returncode, 0, f"verifying {backup.name}")

        pathlib.Path(env.folder, "rule").write_text(">second\n", "ascii")
        pods.paste(*commands_of("KUBERNETES.md", "Users"))
        pods.for_clients["KVAPP_PASSWORD"] = "second"
        expect_equal(pods.client("list").returncode, 0, "a read with the new password")


if __name__ == "__main__":
    start_network()
    run()
