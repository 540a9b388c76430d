"""Buckets as companies configure them: encryption, roles, credential_process, and bad networks."""

import json
import os
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

from bucket import Bucket, Refusal
from certificates import Authority
from cluster import Environment
from regular_backups import RegularBackups, write_file
from tap import case, expect, expect_equal, run, wait_until
from token_service import ROLE, TokenService

URL = "s3://vault/main"
KMS_KEY = "arn:aws:kms:us-east-1:111122223333:alias/backups"


def run_with(env: Environment, variables: dict[str, str], *words: str, status: int = 0) -> str:
    """Returns all that the command has printed."""
    done = env.run(*words, environment={"HOME": env.folder, **variables}, timeout=60)
    text = (done.stdout + done.stderr).decode()
    expect_equal(done.returncode, status, "exit status, after %r" % text)
    return text


def back_up(env: Environment, cluster: Any, variables: dict[str, str], status: int = 0) -> str:
    return run_with(env, variables, "client", "--cluster", cluster.text, "backup", "--keep", "1",
                    URL, status=status)


def without_keys(bucket: Bucket, **more: str) -> dict[str, str]:
    unset = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_CONFIG_FILE",
             "AWS_SHARED_CREDENTIALS_FILE")
    return bucket.variables(**{**dict.fromkeys(unset, ""), **more})


def write_script(env: Environment, name: str, text: str) -> str:
    path: str = write_file(os.path.join(env.folder, name), "#!/bin/sh\n" + text + "\n")
    os.chmod(path, 0o700)
    return path


def keys_of(bucket: Bucket, **more: Any) -> str:
    return json.dumps({"Version": 1, "AccessKeyId": bucket.key_id, "SecretAccessKey": bucket.secret,
                       "SessionToken": bucket.token, **more})


@case(timeout=120)
def uploads_ask_for_the_encryption_that_the_policy_requires(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket:
        bucket.encryption = ("AES256", None)
        for variables, status, remedy in (
                ({}, 3, "set AWS_S3_SSE to AES256 or aws:kms"),
                ({"AWS_S3_SSE": "aws:kms"}, 3, "requires a different AWS_S3_SSE"),
                ({"AWS_S3_SSE": "true"}, 2, "must be AES256, aws:kms or"),
                ({"AWS_S3_SSE": "AES256", "AWS_S3_SSE_KMS_KEY_ID": KMS_KEY}, 2, "uses no KMS key"),
                ({"AWS_S3_SSE_KMS_KEY_ID": "a\nb: c"}, 2, "not the ID, alias or ARN"),
                ({"AWS_S3_SSE": "aes256"}, 0, ": OK")):
            text = back_up(env, cluster, bucket.variables(**variables), status)
            expect(remedy in text, "it says %r" % remedy, text)

        bucket.encryption = ("aws:kms", KMS_KEY)
        with cluster.client() as client:
            for number in range(34):
                client.put(b"random%d" % number, os.urandom(512 * 1024))
        queries: list[dict[str, str]] = []
        bucket.on_done = lambda _method, query: queries.append(query)
        back_up(env, cluster, bucket.variables(AWS_S3_SSE_KMS_KEY_ID=KMS_KEY))
        expect(any("partNumber" in query for query in queries), "a multipart upload", queries)
        run_with(env, bucket.variables(AWS_S3_SSE_KMS_KEY_ID=KMS_KEY), "verify", URL)


@case(timeout=120)
def a_role_is_assumed_once_and_again_when_its_keys_are_rejected(env: Environment) -> None:
    cluster = env.cluster(size=1)
    authority = Authority(env.folder)
    with Bucket() as bucket, TokenService(bucket, authority.sign("sts")) as sts:
        path = write_file(os.path.join(env.folder, "token"), sts.web_token + "\n")
        variables = without_keys(bucket, AWS_ENDPOINT_URL_STS=sts.url, AWS_CA_BUNDLE=authority.path,
                                 AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=path)
        sts.refusals = [Refusal(400, "IDPCommunicationError")]
        back_up(env, cluster, variables)
        back_up(env, cluster, {**variables, "AWS_ROLE_SESSION_NAME": "me+you@example"})
        expect_equal((sts.sessions[0][:6], sts.sessions[1:]), ("kvapp-", ["me+you@example"]))

        def expire(method: str, _query: dict[str, str]) -> None:
            if method == "PUT":
                bucket.token, sts.web_token = "expired", "eyJ.rotated"
                write_file(path, sts.web_token)
        bucket.on_done = expire
        back_up(env, cluster, variables)
        expect_equal((len(sts.sessions), len(bucket.keys())), (4, 1), "sessions and backups")

        config = write_file(os.path.join(env.folder, "config"), (
            "[profile pod]\nrole_arn = %s\nweb_identity_token_file = %s\nservices = own\n"
            "endpoint_url = %s\n[services own]\nsts =\n  endpoint_url = %s\n"
            % (ROLE, path, bucket.url, sts.url)))
        run_with(env, {"AWS_CONFIG_FILE": config, "AWS_PROFILE": "pod", "NO_PROXY": "*",
                       "AWS_CA_BUNDLE": authority.path, "AWS_ENDPOINT_URL_S3": bucket.url,
                       "AWS_ENDPOINT_URL_STS": sts.url}, "verify", URL)


@case(timeout=120)
def failures_of_a_role_name_the_remedy_and_never_the_token(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket, TokenService(bucket) as sts:
        path = write_file(os.path.join(env.folder, "token"), sts.web_token)
        old = write_file(os.path.join(env.folder, "old"), "eyJ.hidden")
        usual = without_keys(bucket, AWS_ENDPOINT_URL_STS=sts.url, AWS_ROLE_ARN=ROLE,
                             AWS_WEB_IDENTITY_TOKEN_FILE=path)
        for variables, status, remedy in (
                ({"AWS_ROLE_ARN": ROLE + "2"}, 3, "trust policy"),
                ({"AWS_ROLE_ARN": ""}, 2, "needs AWS_ROLE_ARN"),
                ({"AWS_ROLE_SESSION_NAME": "a b"}, 3, "AWS_ROLE_SESSION_NAME"),
                ({"AWS_WEB_IDENTITY_TOKEN_FILE": ""}, 2, "needs AWS_WEB_IDENTITY_TOKEN_FILE"),
                ({"AWS_WEB_IDENTITY_TOKEN_FILE": old}, 3, "renew the token"),
                ({"AWS_WEB_IDENTITY_TOKEN_FILE": "eyJ.hidden"}, 3, "the file cannot be read"),
                ({"AWS_WEB_IDENTITY_TOKEN_FILE": os.devnull}, 3, "it is empty"),
                ({"AWS_ENDPOINT_URL_STS": sts.url + "?"}, 3, "AWS_ENDPOINT_URL_STS must have")):
            text = back_up(env, cluster, {**usual, **variables}, status)
            expect(remedy in text and "hidden" not in text, "it says %r" % remedy, text)


@case(timeout=120)
def credential_process_is_found_in_files_as_people_save_them(env: Environment) -> None:
    cluster = env.cluster(size=1)
    os.mkdir(os.path.join(env.folder, ".aws"))
    with Bucket() as bucket:
        bucket.token, bucket.region = "a/token", "eu-north-1"
        log = os.path.join(env.folder, "runs")
        script = write_script(env, "get keys", "printf '%%s|' \"$@\" >> '%s'\necho '%s'" % (
            log, keys_of(bucket, Expiration="2099-01-01T00:00:00.123+02:00", AccountId="1")))
        settings = ("; mine\r\nregion=eu-north-1 # Stockholm\r\n"
                    "credential_process = \"%s\" --name 'a #b' $HOME \"c\" # note\r\n" % script)
        other = "[profile other]\r\ncredential_process = false\r\n"
        for name, head, encoding, variables in (
                (".aws/config", "[default]", "utf-8", {}),
                (".aws/credentials", "[work]", "utf-8-sig", {"AWS_PROFILE": "work"}),
                ("a", "[ profile  \"my work\" ] # note", "utf-16",
                 {"AWS_PROFILE": "my work", "AWS_CONFIG_FILE": "~/a"})):
            write_file(log, "")
            with open(os.path.join(env.folder, name), "wb") as file:
                file.write((other + head + "\r\n" + settings + other).encode(encoding))
            back_up(env, cluster, without_keys(bucket, **variables))
            with open(log, encoding="utf-8") as runs:
                expect_equal(runs.read(), "--name|a #b|$HOME|c|", "the arguments of a single run")
        text = back_up(env, cluster, without_keys(bucket, AWS_PROFILE="typo"), 2)
        expect("[typo]" in text, "it names the profile", text)


@case(timeout=120)
def failures_of_credential_process_name_the_cause_and_never_its_output(env: Environment) -> None:
    cluster = env.cluster(size=1)
    config = os.path.join(env.folder, "config")
    with Bucket() as bucket:
        variables = without_keys(bucket, AWS_CONFIG_FILE=config, HOME=env.folder)
        for command, cause in (
                ("~/keys hidden", "full path"),
                ("echo 'hidden", "unclosed quote"),
                ("echo hidden", "not a JSON object"),
                ("yes hidden", "more than 64 KiB"),
                ("sh -c 'echo hidden; echo please log in >&2; exit 7'", "please log in"),
                ("sh -c 'exit 7'", "exited with status 7"),
                ("echo '%s'" % keys_of(bucket, Version=2), '"Version": 1'),
                ("echo '%s'" % keys_of(bucket, SecretAccessKey="hidden"), "credential_process"),
                ("echo '%s'" % keys_of(bucket, Expiration="2001-01-01T00:00:00Z"), "expired")):
            write_file(config, "[default]\ncredential_process = " + command)
            text = back_up(env, cluster, variables, 3)
            expect(cause in text and "hidden" not in text, "it says %r" % cause, text)

        started = os.path.join(env.folder, "started")
        write_file(config, "[default]\ncredential_process = " + write_script(
            env, "slow", "touch '%s'; exec sleep 100" % started))
        with RegularBackups(env, cluster, "--every", "1h", URL, variables=variables):
            wait_until(lambda: os.path.exists(started), 30, "the program, which SIGTERM ends")


@case(timeout=120)
def a_download_resumes_and_never_mixes_two_versions(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket:
        versions = []
        for _ in range(2):
            with cluster.client() as client:
                client.put(b"random", os.urandom(100000))
            url = back_up(env, cluster, bucket.variables()).split(": OK")[0]
            versions += bucket.objects.values()
        key, = bucket.keys()

        def download(cuts: list[int], ranges: list[int]) -> None:
            bucket.objects[key], bucket.cuts, bucket.starts = versions[0], cuts, []
            text = run_with(env, bucket.variables(), "verify", url)
            expect("valid backup" in text, "the result", text)
            expect_equal(bucket.starts, ranges, "where the responses began")

        download([1000] * 7, list(range(0, 8000, 1000)))  # more breaks than there are retries
        bucket.honors = {"If-Match"}
        download([1000], [0, 0])

        def replace(_method: str, _query: dict[str, str]) -> None:
            if bucket.starts:
                bucket.objects[key] = versions[1]
        bucket.on_request = replace
        bucket.honors = {"Range", "If-Match"}
        download([1000], [0, 0])
        bucket.honors = {"Range"}
        download([1000], [0, 1000, 0])

        bucket.cuts = [1000] + [0] * 5
        text = run_with(env, bucket.variables(), "verify", url, status=2)
        expect("cannot be read" in text, "a download that no longer advances", text)


if __name__ == "__main__":
    run()
