"""A mock of Amazon STS on loopback. It issues a bucket's keys for a token, or for a user's keys."""

import hashlib
import re
import time
import urllib.parse

from bucket import Bucket, Handler, Refusal, Service, element

ROLE = "arn:aws:iam::111122223333:role/backup"


class TokenHandler(Handler):
    service = "sts"

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        form = dict(urllib.parse.parse_qsl(body))
        try:
            if (self.command, self.path, self.headers["Content-Type"]) != (
                    "POST", "/", "application/x-www-form-urlencoded"):
                raise Refusal(400, "MalformedInput")
            if form["Action"] == "AssumeRole":
                self.check_signature(self.path, {})
                digest = hashlib.sha256(body.encode()).hexdigest()
                if self.headers["x-amz-content-sha256"] != digest:
                    raise Refusal(403, "SignatureDoesNotMatch")
            self.send(200, self.server.bucket.assume(form), {})
        except Refusal as refusal:
            self.send(refusal.status, element("ErrorResponse", element(
                "Error", element("Code", refusal.code),
                element("Message", "for ", form.get("WebIdentityToken")))), {})

    do_GET = do_PUT = do_POST = do_DELETE = serve


class TokenService(Service):
    """Each session invalidates the keys of the previous one. `refusals` are raised first."""

    def __init__(self, bucket: Bucket, certificate: str | None = None) -> None:
        super().__init__(TokenHandler, certificate)
        self.bucket = bucket
        self.web_token = "eyJ.a+token/with&signs="
        self.key_id, self.secret, self.token = "USERKEYID", "user/secret", None
        self.refusals: list[Refusal] = []
        self.sessions: list[str] = []

    def assume(self, form: dict[str, str]) -> str:
        if self.refusals:
            raise self.refusals.pop()
        action = form["Action"]
        if action not in ("AssumeRole", "AssumeRoleWithWebIdentity") or (
                form["Version"] != "2011-06-15"):
            raise Refusal(400, "InvalidAction")
        if not re.fullmatch(r"[\w+=,.@-]{2,64}", form["RoleSessionName"]):
            raise Refusal(400, "ValidationError")
        if action != "AssumeRole" and form["WebIdentityToken"] != self.web_token:
            raise Refusal(400, "ExpiredTokenException")
        if form["RoleArn"] != ROLE:
            raise Refusal(403, "AccessDenied")
        self.sessions.append(form["RoleSessionName"])
        self.bucket.token = "session/%d+==" % len(self.sessions)
        expiration = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
        return element(action + "Response", element(
            action + "Result", element(
                "Credentials", element("SessionToken", self.bucket.token),
                element("SecretAccessKey", self.bucket.secret), element("Expiration", expiration),
                element("AccessKeyId", self.bucket.key_id))))
