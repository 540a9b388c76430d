"""
A mock of Amazon S3 on loopback, with one bucket in memory. It has Amazon's rules for signatures,
checksums, parts, encryption, ranges and conditions. Its lists have short pages.

    with Bucket() as bucket:
        env.run("verify", "s3://vault/prefix", environment=bucket.variables())
"""

import base64
import calendar
import hashlib
import hmac
import http.server
import re
import ssl
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape

NAME = "vault"
PAGE = 3
PART_SIZE_MIN = 5 * 1024 * 1024


class Refusal(Exception):
    """What S3 answers instead."""

    def __init__(self, status, code, headers=None):
        super().__init__(code)
        self.status, self.code, self.headers = status, code, headers or {}


def encoded(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


def element(name, *content):
    return "<%s>%s</%s>" % (name, "".join(str(part) for part in content), name)


def etag_of(body):
    """As with a KMS key, it is not the MD5 of the body."""
    return '"%s"' % hashlib.md5(b"encrypted" + body).hexdigest()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    service = "s3"

    def log_message(self, *_):
        pass

    def check_signature(self, path, query):
        bucket = self.server.bucket
        found = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=([^/]+)/(\S+), ?SignedHeaders=(\S+), ?"
                             r"Signature=(\w+)", self.headers.get("Authorization", ""))
        if not found or found.group(1) != bucket.key_id:
            raise Refusal(403, "InvalidAccessKeyId")
        _, scope, names, signature = found.groups()
        if scope.split("/")[1] != bucket.region:
            raise Refusal(400, "AuthorizationHeaderMalformed")
        if self.headers.get("x-amz-security-token") != bucket.token:
            raise Refusal(400, "InvalidToken")
        moment = self.headers["x-amz-date"]
        if abs(calendar.timegm(time.strptime(moment, "%Y%m%dT%H%M%SZ")) - time.time()) > 15 * 60:
            raise Refusal(403, "RequestTimeTooSkewed")
        if (scope != "%s/%s/%s/aws4_request" % (moment[:8], bucket.region, self.service)
                or names.split(";") != sorted(names.lower().split(";"))):
            raise Refusal(400, "AuthorizationHeaderMalformed")
        canonical = [self.command, encoded(path, "/"),
                     "&".join("%s=%s" % (name, encoded(query[name])) for name in sorted(query))]
        canonical += ["%s:%s" % (name, self.headers[name]) for name in names.split(";")]
        canonical += ["", names, self.headers["x-amz-content-sha256"]]
        text = "\n".join(["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope,
                          hashlib.sha256("\n".join(canonical).encode()).hexdigest()])
        key = b"AWS4" + bucket.secret.encode()
        for part in scope.split("/") + [text]:
            key = hmac.digest(key, part.encode(), "sha256")
        needed = {name for name in map(str.lower, self.headers)
                  if name in ("host", "content-md5", "content-type") or name.startswith("x-amz-")}
        if not needed <= set(names.split(";")):
            raise Refusal(403, "AccessDenied")
        if key.hex() != signature:
            raise Refusal(403, "SignatureDoesNotMatch")

    def read_body(self):
        if self.command == "PUT" and "Content-Length" not in self.headers:
            raise Refusal(411, "MissingContentLength")
        if self.command == "PUT" and "Content-MD5" not in self.headers:
            raise Refusal(400, "InvalidRequest")  # as in a bucket with Object Lock
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
        if (hashlib.sha256(body).hexdigest() != self.headers["x-amz-content-sha256"]
                or self.headers.get("Content-MD5", md5) != md5):
            raise Refusal(400, "BadDigest")
        return body

    def find_key(self, path: str) -> str:
        if self.headers["Host"].startswith(NAME + "."):
            return path[1:]
        if self.server.bucket.needs_virtual_host:
            raise Refusal(403, "SecondLevelDomainForbidden")
        name, _, key = path[1:].partition("/")
        if name != NAME:
            raise Refusal(404, "NoSuchBucket")
        return key

    def check_condition(self, key: str) -> None:
        bucket = self.server.bucket
        if "If-None-Match" in self.headers and not bucket.has_conditions:
            raise Refusal(501, "NotImplemented")
        if self.headers.get("If-None-Match") == "*" and key in bucket.objects:
            raise Refusal(412, "PreconditionFailed")

    def check_encryption(self, query: dict[str, str]) -> None:
        asked = tuple(self.headers.get("x-amz-server-side-encryption" + end)
                      for end in ("", "-aws-kms-key-id"))
        begins_object = "uploads" in query if self.command == "POST" else (
            self.command == "PUT" and not query)
        if any(asked) and not begins_object:
            raise Refusal(400, "InvalidArgument")
        if begins_object and self.server.bucket.encryption not in (None, asked):
            raise Refusal(403, "AccessDenied")

    def select_range(self, content: bytes) -> tuple[int, bytes, dict[str, str]]:
        bucket = self.server.bucket
        headers = {"ETag": etag_of(content)}
        if "If-Match" in bucket.honors and self.headers["If-Match"] not in (None, headers["ETag"]):
            raise Refusal(412, "PreconditionFailed")
        if "Range" not in bucket.honors or "Range" not in self.headers:
            bucket.starts.append(0)
            return 200, content, headers
        first, last = self.headers["Range"].removeprefix("bytes=").split("-")
        start, end = int(first), min(int(last or len(content)) + 1, len(content))
        if start >= end:
            raise Refusal(416, "InvalidRange")
        headers["Content-Range"] = "bytes %d-%d/%d" % (start, end - 1, len(content))
        bucket.starts.append(start)
        return 206, content[start:end], headers

    def serve(self):
        bucket = self.server.bucket
        path, _, query = self.path.partition("?")
        path = urllib.parse.unquote(path)
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        try:
            # As S3 does, it refuses a request before it has read the body.
            self.check_signature(path, query)
            key = self.find_key(path)
            self.check_encryption(query)
            answer = bucket.on_request(self.command, query)
            body = self.read_body()
            if answer is None:
                with bucket.lock:
                    self.check_condition(key)
                    answer = bucket.answer(self.command, key, query, body)
                bucket.on_done(self.command, query)
            status, headers = 200, {"ETag": etag_of(body)}
            if self.command == "DELETE":
                status, headers = 204, {"x-amz-delete-marker": str(bucket.has_versions).lower()}
            if self.command == "GET" and isinstance(answer, bytes):
                status, answer, headers = self.select_range(answer)
        except Refusal as refusal:
            status, headers = refusal.status, refusal.headers
            answer = element("Error", element("Code", refusal.code), element(
                "Message", "for ", escape(self.headers.get("Authorization", "")[:60]),
                self.headers.get("x-amz-security-token", "")))
        self.send(status, answer, headers)

    def send(self, status, answer, headers):
        """Texts go in chunks, and objects with their size."""
        self.send_response(status)
        self.send_header("Connection", "close")
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("x-amz-bucket-region", self.server.bucket.region)
        if isinstance(answer, str):
            self.send_header("Transfer-Encoding", "chunked")
            text = answer.encode()
            chunks = [text[at:at + 100] for at in range(0, len(text), 100)] + [b""]
            answer = b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks)
        elif status != 204:
            self.send_header("Content-Length", len(answer))
            if self.command == "GET" and self.server.bucket.cuts:
                answer = answer[:self.server.bucket.cuts.pop(0)]
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_PUT = do_POST = do_DELETE = serve


class Server(http.server.ThreadingHTTPServer):
    bucket = None
    request_queue_size = 128  # Each shard has its own connections, and TCP retries only slowly.

    def handle_error(self, request, client_address):
        """Tests kill clients in the middle of requests, and let them refuse certificates."""


class Service:
    """A server on loopback that runs while it is used as a context."""

    def __init__(self, handler: type[Handler], certificate: str | None) -> None:
        self.region = "us-east-1"
        self.server = Server(("127.0.0.1", 0), handler)
        self.server.bucket = self
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = "http%s://127.0.0.1:%d" % ("s" if certificate else "", self.server.server_port)

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()


class Bucket(Service):
    """
    A test may change the keys and the settings. `on_request` can wait, raise a Refusal, or return a
    body that is sent with the status 200 in place of doing the work. `on_done` runs after the work.
    """

    def __init__(self, certificate=None):
        super().__init__(Handler, certificate)
        self.key_id, self.secret, self.token = "IMITATEDKEYID", "imitated/secret+key", None
        self.quota = None
        self.encryption = None  # the algorithm and KMS key that the bucket policy requires
        self.honors = {"Range", "If-Match"}
        self.cuts = []  # the next downloads break after so many bytes each
        self.starts = []  # the offsets at which downloads have begun
        self.on_request = lambda method, query: None
        self.on_done = lambda method, query: None
        self.needs_virtual_host = False
        self.has_conditions = True
        self.has_versions = False
        self.archived = set()
        self.hidden_size = 0  # of the versions that were deleted
        self.objects = {}
        self.uploads = {}  # id: (key, {number: bytes})
        self.lock = threading.Lock()

    def variables(self, **more):
        return {"AWS_ENDPOINT_URL": self.url, "AWS_ENDPOINT_URL_STS": self.url,
                "AWS_ACCESS_KEY_ID": self.key_id, "AWS_SECRET_ACCESS_KEY": self.secret,
                "AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
                "HTTPS_PROXY": "", "https_proxy": "", "NO_PROXY": "", "no_proxy": "", **more}

    def keys(self):
        with self.lock:
            return sorted(self.objects)

    def answer(self, method, key, query, body):
        if not key:
            return self.list_uploads(query) if "uploads" in query else self.list_objects(query)
        if "uploads" in query:
            upload = "up+load&/%s=" % hashlib.md5(key.encode()).hexdigest()
            self.uploads[upload] = (key, {})
            return element("InitiateMultipartUploadResult", element("UploadId", escape(upload)))
        if "uploadId" in query:
            return self.continue_upload(method, query, body)
        if method == "PUT":
            self.store(key, body)
        elif method == "DELETE":
            deleted = self.objects.pop(key, b"")
            self.hidden_size += len(deleted) if self.has_versions else 0
        elif key in self.archived:
            raise Refusal(403, "InvalidObjectState")
        elif key not in self.objects:
            raise Refusal(404, "NoSuchKey")
        return self.objects[key] if method == "GET" else b""

    def store(self, key, body):
        used = self.hidden_size + sum(map(len, self.objects.values()))
        if self.quota and used + len(body) > self.quota:
            raise Refusal(403, "QuotaExceeded")
        self.objects[key] = body

    def continue_upload(self, method, query, body):
        if query["uploadId"] not in self.uploads:
            raise Refusal(404, "NoSuchUpload")
        key, parts = self.uploads[query["uploadId"]]
        if method == "PUT":
            parts[query["partNumber"]] = body
            return b""
        if method == "POST":
            named = re.findall(r"<PartNumber>(\d+)</PartNumber><ETag>(.*?)</ETag>", body.decode())
            if any(etag_of(parts[number]) != etag for number, etag in named):
                raise Refusal(400, "InvalidPart")
            if named != sorted(named, key=lambda part: int(part[0])):
                raise Refusal(400, "InvalidPartOrder")
            if any(len(parts[number]) < PART_SIZE_MIN for number, _ in named[:-1]):
                raise Refusal(400, "EntityTooSmall")
            self.store(key, b"".join(parts[number] for number, _ in named))
        del self.uploads[query["uploadId"]]
        if method == "POST":
            return "  " + element("CompleteMultipartUploadResult", element("Key", escape(key)))
        return b""

    def list_objects(self, query):
        after = base64.b64decode(query.get("continuation-token", "")).decode()
        keys = [key for key in sorted(self.objects)
                if key.startswith(query["prefix"]) and key > after]
        parts = [element("Contents", element("Key", escape(key)),
                         element("Size", len(self.objects[key]))) for key in keys[:PAGE]]
        if len(keys) > PAGE:
            token = base64.b64encode(keys[PAGE - 1].encode()).decode()
            parts += [element("IsTruncated", "true"), element("NextContinuationToken", token)]
        return element("ListBucketResult", *parts)

    def list_uploads(self, query):
        return element("ListMultipartUploadsResult", *(
            element("Upload", element("Key", escape(key)), element("UploadId", escape(upload)))
            for upload, (key, _) in self.uploads.items() if key.startswith(query["prefix"])))
