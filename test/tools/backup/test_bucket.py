"""Backups in a bucket, which test/lib/bucket.py imitates."""

import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

from bucket import Bucket, Refusal
from certificates import Authority
from cluster import Environment, check_all_there, fill
from http_proxy import Proxy
from regular_backups import RegularBackups, next_names, write_file
from tap import case, expect, expect_equal, run, wait_until

URL = "s3://vault/main"


def back_up(env, cluster, variables, *words, status=0):
    """Gives all that the command has printed."""
    done = env.run("client", "--cluster", cluster.text, "backup", *words, environment=variables,
                   timeout=60)
    text = (done.stdout + done.stderr).decode()
    expect_equal(done.returncode, status, "exit status, after %r" % text)
    return text


def fill_randomly(cluster, mib):
    with cluster.client() as client:
        for number in range(2 * mib):
            client.put(b"random%d" % number, os.urandom(512 * 1024))


@case(timeout=60)
def the_newest_backup_is_restored_verified_and_exported_over_tls(env):
    authority = Authority(env.folder)
    cluster = env.cluster(size=1)
    url = "s3://vault//über all/a&b+c/"
    with Bucket(authority.sign("bucket")) as bucket:
        text = back_up(env, cluster, bucket.variables(), url, status=3)
        expect(text.endswith("set AWS_CA_BUNDLE to its CA certificate\n"), "the cure", text)
        bucket.token, bucket.region = "a/token+==", "eu-north-1"
        variables = bucket.variables(AWS_CA_BUNDLE=authority.path, AWS_REGION="eu-north-1",
                                     AWS_SESSION_TOKEN=bucket.token + "\n")
        first = back_up(env, cluster, variables, url).split(": OK")[0]
        written = fill(cluster, 10, 100)
        for _ in range(4):
            newest = back_up(env, cluster, variables, url).split(": OK")[0]
        expect_equal({key.rsplit("/", 1)[0] for key in bucket.keys()}, {"über all/a&b+c"}, "prefix")
        for word, meant in ((url, newest), (first, first)):
            done = env.run("verify", word, environment=variables)
            expect(done.stdout.decode().startswith(meant + ": valid backup"),
                   "what verify says", done)
        bucket.objects["über all/a&b+c"] = b""  # how some servers show a directory
        done = env.run("export", "--backup", url, "-", environment=variables)
        expect(done.stdout.startswith(b"REDIS"), "an export", done.stderr)
        copy = env.cluster(size=1, start=False)
        done = env.run("restore", url, "--cluster", copy.text, "--node-id", "1", "--data-dir",
                       copy.servers[0].data, environment=variables)
        expect("Its file: " + newest in done.stdout.decode(), "restore names the file", done)
    copy.start()
    check_all_there(copy, written)


@case(timeout=60)
def old_backups_of_the_same_cluster_and_prefix_are_deleted_and_nothing_else(env):
    cluster = env.cluster(size=1)
    with Bucket() as bucket:
        back_up(env, env.cluster(size=1), bucket.variables(), URL)
        back_up(env, cluster, bucket.variables(), URL + "/kvapp-deeper")
        back_up(env, cluster, bucket.variables(), URL + "2")
        bucket.objects["main/kvapp-20200101T000000Z-3.backup"] = b"not by this command"
        others = bucket.keys()
        urls = [back_up(env, cluster, bucket.variables(), "--keep", "2", URL).split(": OK")[0]
                for _ in range(5)]
        newest = [url[len("s3://vault/"):] for url in urls[-2:]]
        expect_equal(bucket.keys(), sorted(others + newest), "what stays")


@case(timeout=120)
def a_large_backup_goes_in_parts_of_which_none_stay_behind(env):
    cluster = env.cluster(size=1)
    fill_randomly(cluster, 18)
    refusals = {"2": [Refusal(503, "SlowDown"), Refusal(403, "AccessDenied")]}

    def refuse(_method, query):
        if refusals.get(query.get("partNumber")):
            raise refusals[query["partNumber"]].pop()

    with Bucket() as bucket:
        bucket.uploads["of a killed program"] = ("main/kvapp-20200101T000000Z-3.backup", {})
        bucket.uploads["of another program"] = ("main/kvapp-notes", {})
        bucket.on_request = refuse
        expect("AccessDenied" in back_up(env, cluster, bucket.variables(), URL, status=3), "cause")
        expect_equal((bucket.keys(), len(bucket.uploads)), ([], 2), "objects and uploads")
        back_up(env, cluster, bucket.variables(), URL)
        expect_equal((refusals, list(bucket.uploads)), ({"2": []}, ["of another program"]))
        expect_equal(env.run("verify", URL, environment=bucket.variables()).returncode, 0, "verify")


@case(timeout=120)
def a_backup_is_good_only_if_the_bucket_has_stored_it(env: Environment) -> None:
    cluster = env.cluster(size=1)
    error = "<Error><Code>Unheard</Code></Error>"
    bodies = [error]

    def give_up(method: str, query: dict[str, str]) -> str | None:
        is_last = "uploadId" in query if method == "POST" else method == "PUT" and not query
        return bodies.pop() if is_last and bodies else None

    def lose_response(method: str, query: dict[str, str]) -> None:
        if method == "POST" and "uploadId" in query:
            raise Refusal(504, "GatewayTimeout")

    with Bucket() as bucket:
        bucket.on_request = give_up
        back_up(env, cluster, bucket.variables(), URL)
        expect_equal(len(bucket.keys()), 1, "backups after an error with the status 200")
        fill_randomly(cluster, 17)
        bodies += ["", "<?xml version='1.0'?> ", error, "<CompleteMultipartUploadResult><Key>", ""]
        text = back_up(env, cluster, bucket.variables(), "--keep", "1", URL, status=3)
        expect("OK" not in text and "without a complete" in text, "the cause", text)
        expect_equal((len(bucket.keys()), bucket.uploads, bodies), (1, {}, []), "what is left")
        bodies.append("   ")
        bucket.on_done = lose_response
        back_up(env, cluster, bucket.variables(), URL)
        expect_equal(len(bucket.keys()), 2, "backups after a lost response")


@case(timeout=60)
def a_backup_does_not_replace_another_one_of_the_same_name(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket:
        index = int(back_up(env, cluster, bucket.variables(), URL).split()[-1])
        others = {"main/" + name: b"of another cluster" for name in next_names(index)}
        bucket.objects = dict(others)
        url = back_up(env, cluster, bucket.variables(), URL).split(": OK")[0]
        expect(others.items() < bucket.objects.items(), "the others stay", url)
        expect_equal(env.run("verify", url, environment=bucket.variables()).returncode, 0, "verify")
        bucket.has_conditions = False
        back_up(env, cluster, bucket.variables(), URL + "2")


@case(timeout=60)
def retries_wait_as_long_as_the_bucket_asks(env: Environment) -> None:
    cluster = env.cluster(size=1)
    times: list[float] = []
    pauses = ["2"]

    def slow_down(_method: str, _query: dict[str, str]) -> None:
        times.append(time.monotonic())
        if pauses:
            raise Refusal(429, "TooManyRequests", {"Retry-After": pauses.pop()})

    with Bucket() as bucket:
        bucket.on_request = slow_down
        back_up(env, cluster, bucket.variables(), URL)
        expect(len(times) == 2 and times[1] - times[0] >= 2, "the pause", times)
        pauses.append("3600")
        text = back_up(env, cluster, bucket.variables(), URL, status=3)
        expect("retry in 3600 seconds" in text and len(times) == 3, "no early retry", text)
        pauses.append("200")
        with RegularBackups(env, cluster, "--every", "1h", URL + "2", variables=bucket.variables()):
            wait_until(lambda: not pauses, 30, "a pause, which SIGTERM ends")


@case(timeout=60)
def a_bucket_is_reached_by_its_host_name_and_through_a_proxy(env: Environment) -> None:
    authority = Authority(env.folder)
    cluster = env.cluster(size=1)
    names = "DNS:store.test,DNS:vault.store.test,IP:127.0.0.1"
    with Bucket(authority.sign("bucket", names)) as bucket, \
            Proxy(bucket.server.server_port, "me:p@ss") as proxy:
        bucket.needs_virtual_host = True
        direct = bucket.variables(AWS_CA_BUNDLE=authority.path, NO_PROXY="a.test, 127.0.0.0/8",
                                  https_proxy="http://me:p%40ss@" + proxy.address + "/")
        back_up(env, cluster, direct, URL)
        text = back_up(env, cluster, {**direct, "AWS_S3_ADDRESSING_STYLE": "path"}, URL, status=3)
        expect("AWS_S3_ADDRESSING_STYLE=virtual" in text, "the remedy", text)
        expect_equal(proxy.targets, [], "tunnels despite NO_PROXY")

        named = {**direct, "AWS_ENDPOINT_URL": "https://store.test"}
        back_up(env, cluster, named, URL)
        expect_equal(proxy.targets, ["store.test:443", "vault.store.test:443"], "tunnels")
        proxy.targets.clear()
        named["AWS_S3_ADDRESSING_STYLE"] = "virtual"
        back_up(env, cluster, named, "--keep", "1", URL)
        expect_equal(env.run("verify", URL, environment=named).returncode, 0, "verify")
        expect_equal((len(bucket.keys()), set(proxy.targets)), (1, {"vault.store.test:443"}))

        for variables, status, remedy in (
                ({"HTTPS_PROXY": "me:hidden@" + proxy.address}, 3, "407 for vault.store.test:443"),
                ({"HTTPS_PROXY": "socks5://me:hidden@" + proxy.address}, 2, "HTTPS_PROXY must"),
                ({"AWS_ENDPOINT_URL": "https://other.test"}, 3, "certificate")):
            text = back_up(env, cluster, {**named, **variables}, URL, status=status)
            expect(remedy in text and "hidden" not in text, "it says %r" % remedy, text)


@case(timeout=60)
def simultaneous_backups_do_not_delete_each_other(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket, ThreadPoolExecutor() as pool:
        both = threading.Barrier(2, timeout=20)

        def keep_in_step(method: str, query: dict) -> None:
            """Both programs have uploaded before either lists, and read before either deletes."""
            if method == "GET" and query.get("prefix") != "main/log/":
                both.wait()
        bucket.on_request = keep_in_step
        texts = pool.map(lambda _: back_up(env, cluster, bucket.variables(), "--keep", "1", URL),
                         range(2))
        _, newest = max((int(text.split()[-1]), text.split(": OK")[0]) for text in texts)
        expect_equal(["s3://vault/" + key for key in bucket.keys()], [newest], "backups")


@case(timeout=60)
def keep_reports_a_backup_that_it_cannot_read(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket:
        old = back_up(env, cluster, bucket.variables(), URL).split(": OK")[0]

        def refuse_reads(method: str, query: dict) -> None:
            if method == "GET" and not query:
                raise Refusal(400, "KMS.DisabledException")
        bucket.on_request = refuse_reads
        text = back_up(env, cluster, bucket.variables(), "--keep", "1", URL)
        expect(old + " cannot be read" in text and "KMS.Disabled" in text, "the note", text)
        expect_equal(len(bucket.keys()), 2, "backups")


@case(timeout=60)
def keep_says_what_it_cannot_free(env: Environment) -> None:
    cluster = env.cluster(size=1)
    fill_randomly(cluster, 1)
    with Bucket() as bucket:
        url = back_up(env, cluster, bucket.variables(), URL).split(": OK")[0]
        bucket.archived.update(bucket.keys())
        for _ in range(2):
            text = back_up(env, cluster, bucket.variables(), "--keep", "1", URL)
            expect("archive storage class (%s has 1)" % URL in text, "the note", text)
            expect_equal((len(bucket.keys()), "versioned" in text), (2, False), "backups")
        done = env.run("verify", url, environment=bucket.variables())
        expect(b"from the archive first" in done.stderr, "the remedy", done)

        bucket.has_versions = True
        text = back_up(env, cluster, bucket.variables(), "--keep", "1", URL)
        expect("versioned bucket" in text, "the note", text)
        for _ in range(2):
            back_up(env, cluster, bucket.variables(), URL)
        fill_randomly(cluster, 3)
        bucket.quota = 1
        text = back_up(env, cluster, bucket.variables(), "--keep", "9", URL, status=3)
        expect("versioned bucket" in text, "why there is no room", text)
        expect_equal(len(bucket.keys()), 3, "backups, of which only one was deleted in vain")


@case(timeout=60)
def messages_name_the_cause_and_never_a_key(env):
    cluster = env.cluster(size=1)
    fill_randomly(cluster, 4)  # The refusal comes while the body is being sent.
    with Bucket() as bucket:
        with_login = bucket.url.replace("//", "//me:hidden@")
        for url, variables, status, cure in (
                (URL, {"AWS_ACCESS_KEY_ID": "hidden"}, 3, "check AWS_ACCESS_KEY_ID"),
                (URL, {"AWS_SECRET_ACCESS_KEY": "hidden"}, 3, "check AWS_SECRET_ACCESS_KEY"),
                (URL, {"AWS_SESSION_TOKEN": "hidden"}, 3, "check AWS_SESSION_TOKEN"),
                (URL, {"AWS_SESSION_TOKEN": "hidden\nx: y"}, 2, "contains a line break"),
                (URL, {"AWS_REGION": "eu-west-1"}, 3, "set AWS_REGION=us-east-1"),
                (URL, {"AWS_SECRET_ACCESS_KEY": ""}, 2, "set AWS_ACCESS_KEY_ID and"),
                (URL, {"AWS_SHARED_CREDENTIALS_FILE": "key = hidden"}, 2, "cannot be read"),
                (URL, {"AWS_ENDPOINT_URL": with_login}, 2, "AWS_ENDPOINT_URL must have the form"),
                (URL, {"AWS_ENDPOINT_URL": bucket.url[len("http://"):]}, 3, "begin with http://"),
                ("s3://other", {}, 3, "create the bucket"),
                ("s3://me:hidden@vault/main", {}, 2, "a bucket name")):
            text = back_up(env, cluster, bucket.variables(**variables), url, status=status)
            expect(cure in text, "it says %r" % cure, text)
            expect(not any(key in text for key in ("hidden", bucket.key_id, bucket.secret)),
                   "no key", text)
        done = env.run("verify", URL, environment=bucket.variables())
        expect(b"no backups under this prefix" in done.stderr, "an empty prefix", done)
    expect_equal(env.json(cluster, "health")["backup"], None, "what the cluster remembers")


@case(timeout=60)
def a_key_that_may_only_write_is_enough_without_keep(env):
    cluster = env.cluster(size=1)

    def only_write(method, _query):
        if method != "PUT":
            raise Refusal(403, "AccessDenied")

    with Bucket() as bucket:
        bucket.on_request = only_write
        back_up(env, cluster, bucket.variables(), URL)
        text = back_up(env, cluster, bucket.variables(), "--keep", "1", URL, status=3)
        expect(": OK" in text and "cannot be listed" in text, "both results", text)
        expect_equal(len(bucket.keys()), 2, "backups")


@case(timeout=60)
def a_bucket_at_its_quota_gets_the_newest_backup(env):
    cluster = env.cluster(size=1)
    fill_randomly(cluster, 1)
    with Bucket() as bucket:
        bucket.quota = 3.5 * 1024 * 1024
        texts = [back_up(env, cluster, bucket.variables(), "--keep", "24", URL) for _ in range(5)]
        expect("has no space for 24 backups" in "".join(texts), "the cause", texts)
        kept = [any(key in text for key in bucket.keys()) for text in texts]
        expect_equal(kept[:2] + kept[-2:], [False, False, True, True], "which ones are kept")


@case(timeout=90)
def regular_backups_outlast_an_outage_and_read_new_keys_from_the_file(env):
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "credentials")

    def refuse(_method, _query):
        raise Refusal(503, "ServiceUnavailable")

    with Bucket() as bucket:
        write_file(path, "\ufeff[other]\r\naws_access_key_id = wrong\r\n[default]\r\n# mine\r\n"
                   "aws_access_key_id = %s\r\naws_secret_access_key=%s\r\n"
                   % (bucket.key_id, bucket.secret))
        variables = bucket.variables(AWS_ACCESS_KEY_ID="", AWS_SHARED_CREDENTIALS_FILE=path)
        with RegularBackups(env, cluster, "--every", "1s", URL, variables=variables) as regular:
            regular.wait_for_more()
            usual, bucket.on_request = bucket.on_request, refuse
            regular.wait_for_text("ServiceUnavailable")
            bucket.secret = "another secret"
            write_file(path, "export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY='%s'\n"
                       % (bucket.key_id, bucket.secret))
            bucket.on_request = usual
            regular.wait_for_more()


@case(timeout=60)
def sigterm_ends_an_upload_to_a_silent_server(env):
    cluster = env.cluster(size=1)
    requests = []

    def keep_silent(method, _query):
        requests.append(method)
        wait_until(lambda: not requests, 60, "the end of the case")

    with Bucket() as bucket:
        bucket.on_request = keep_silent
        with RegularBackups(env, cluster, "--every", "1h", URL,
                            variables=bucket.variables()) as regular:
            wait_until(lambda: requests, 30, "the upload")
        requests.clear()
        expect("interrupted" in regular.output(), "what it says", regular.output())


if __name__ == "__main__":
    run()
