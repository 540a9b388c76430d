"""AWS settings mean what they mean to the AWS CLI, and a process fetches its credentials once."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

from archives import Archive, Writes
from aws_cases import ARN, CASES, WORK, WRONG, Case, Upload, install, keys, recording_server, role
from bucket import Bucket, Refusal
from cluster import Environment
from regular_backups import write_file
from tap import case, expect, expect_equal, run
from token_service import ROLE, TokenService
from undoing import Shell

# botocore would prompt for the first, and reads the others differently or not at all.
OWN_CASES = [
    Case("MFA", "mfa_serial", WRONG, role("default", "a", "default") + "mfa_serial = 1\n"),
    Case("two profiles", "unset one", WRONG + keys("work"), "",
         {**WORK, "AWS_DEFAULT_PROFILE": "default"}),
    Case("only a header without its kind", Upload(), "", keys("work"), WORK),
    Case("only a header with a kind", Upload(), keys("profile work"), "", WORK),
    Case("an indented secret", Upload(), keys("default").replace("\naws_s", "\n  aws_s")),
    Case("a role beside a token", Upload("a.web", token="session"), "",
         "[default]\nrole_arn = %sa\n" % ARN, {"AWS_WEB_IDENTITY_TOKEN_FILE": "HOME/token"}),
]


@case(timeout=120)
def each_configuration_signs_as_expected_or_names_the_cause(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with recording_server() as (url, uploads):
        for one in CASES + OWN_CASES:
            uploads.clear()
            done = env.run("client", "--cluster", cluster.text, "backup", "s3://vault/main",
                           environment=install(one, env.folder, url))
            if isinstance(one.expected, str):
                expect(done.returncode == 2 and one.expected in done.stderr.decode()
                       and not uploads, one.name, done)
            else:
                expect_equal(uploads, [one.expected], "%s, after %r" % (one.name, done))


@case(timeout=120)
def a_process_runs_credential_process_once_and_reads_a_pipe_once(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket:
        runs = os.path.join(env.folder, "runs")
        output = write_file(os.path.join(env.folder, "output"), json.dumps(
            {"Version": 1, "AccessKeyId": bucket.key_id, "SecretAccessKey": bucket.secret}))
        config = write_file(os.path.join(env.folder, "config"), "[default]\ncredential_process = "
                            "sh -c 'echo >> %s; cat %s'\n" % (runs, output))
        archive, writes = Archive(env, bucket), Writes(cluster)
        with archive.archiver(cluster):
            archive.wait_for()
            for _ in range(3):
                archive.wait_for(writes.add())
        archive.variables.update(AWS_ACCESS_KEY_ID="", AWS_CONFIG_FILE=config)
        with archive.archiver(cluster, every="1s") as archiver:
            archiver.wait_for_more(2)
        archive.rewind("--to-revision", str(writes.done[-1].revision))
        Shell(env, **archive.variables).run(
            "cat config | AWS_CONFIG_FILE=/dev/stdin kvapp verify " + archive.place)
        expect_equal(os.path.getsize(runs), 3, "runs for three commands")


@case(timeout=120)
def backups_continue_with_an_assumed_role_while_sts_is_down(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Bucket() as bucket, TokenService(bucket) as sts:
        config = write_file(os.path.join(env.folder, "config"), (
            "[default]\nrole_arn = %s\nsource_profile = user\n[profile user]\n"
            "aws_access_key_id = %s\naws_secret_access_key = %s\n"
            % (ROLE, sts.key_id, sts.secret)))
        archive = Archive(env, bucket)
        archive.variables.update(AWS_ACCESS_KEY_ID="", AWS_CONFIG_FILE=config,
                                 AWS_ENDPOINT_URL_STS=sts.url)
        with archive.archiver(cluster, every="1s") as archiver:
            archiver.wait_for_more()
            sts.refusals = [Refusal(503, "ServiceUnavailable")] * 1000
            archiver.wait_for_more(2)
        expect_equal((len(sts.sessions), len(sts.refusals)), (1, 1000), "requests to STS")
        sts.refusals, sts.secret = [], "another"
        done = archive.run("inspect", archive.place)
        expect(b"check the keys of source_profile" in done.stderr, "the remedy", done)


if __name__ == "__main__":
    run()
