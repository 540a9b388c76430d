"""
What the tests of etcd's API share: clusters whose etcd port is open, etcdctl, and the gateway.

    cluster = etcd.cluster(env)
    etcd.ctl(cluster.servers[0], "put", "a", "1")
    etcd.post(cluster.servers[1], "kv/range", {"key": b"a"})["kvs"]
"""

import base64
import contextlib
import http.client
import json
import os
import shutil
import subprocess

from cluster import HOST, die_with_parent
from tap import Skip, expect, expect_equal

ETCDCTL = os.environ.get("KVAPP_TEST_ETCDCTL", "etcdctl")


def open_port(env, server):
    """Gives a server that has not started an etcd port: server.etcd_port."""
    server.etcd_port = env.ports.take()
    server.arguments += ["--etcd-port", str(server.etcd_port)]


def cluster(env, size=3, arguments=(), start=True, witness=False):
    make = env.witness_cluster if witness else env.cluster
    made = make(size=size, arguments=arguments, start=False)
    for server in made.servers:
        open_port(env, server)
    return made.start() if start else made


def address(server):
    return "%s:%d" % (HOST, server.etcd_port)


# ---- etcdctl ----

def ctl_command(endpoint, *words):
    """`endpoint` is a server, which stands for its etcd port, or a text for --endpoints."""
    if shutil.which(ETCDCTL) is None:
        raise Skip("there is no etcdctl; Debian's package is etcd-client")
    endpoints = endpoint if isinstance(endpoint, str) else address(endpoint)
    return [ETCDCTL, "--endpoints", endpoints, "--dial-timeout", "10s", "--command-timeout",
            "20s"] + [str(word) for word in words]


def ctl_run(endpoint, *words, stdin=""):
    """Returns a CompletedProcess with text, also if etcdctl fails."""
    return subprocess.run(ctl_command(endpoint, *words), input=stdin, capture_output=True,
                          text=True, timeout=60, check=False, preexec_fn=die_with_parent)


def ctl(endpoint, *words, stdin=""):
    """Returns what etcdctl prints. It must succeed."""
    done = ctl_run(endpoint, *words, stdin=stdin)
    expect(done.returncode == 0, "etcdctl failed", words, done.stderr)
    return done.stdout


def ctl_json(endpoint, *words, stdin=""):
    return json.loads(ctl(endpoint, "--write-out", "json", *words, stdin=stdin))


def ctl_error(endpoint, *words, stdin=""):
    """Returns the error that etcdctl prints. It must fail."""
    done = ctl_run(endpoint, *words, stdin=stdin)
    expect(done.returncode != 0, "etcdctl succeeded", words, done.stdout)
    return done.stderr


# ---- the gateway ----

def encode(request):
    """JSON in which bytes are base64."""
    return json.dumps(request, default=lambda value: base64.b64encode(value).decode()).encode()


def decode(text):
    return base64.b64decode(text)


@contextlib.contextmanager
def response_to(server, method, path, body=None, headers=None):
    connection = http.client.HTTPConnection(HOST, server.etcd_port, timeout=20)
    try:
        connection.request(method, path, body, headers or {})
        with connection.getresponse() as response:
            yield response
    finally:
        connection.close()


def get(server, path, headers=None):
    """Returns the status and the text of a page."""
    with response_to(server, "GET", path, None, headers) as response:
        return response.status, response.read().decode()


def try_post(server, path, request=None, headers=None):
    """Returns the status and the JSON of the response. `path` is what follows "/v3/"."""
    body = request if isinstance(request, bytes) else encode(request or {})
    with response_to(server, "POST", "/v3/" + path, body, headers) as response:
        return response.status, json.loads(response.read())


def post(server, path, request=None, headers=None):
    """Returns the JSON of the response. The call must succeed."""
    status, response = try_post(server, path, request, headers)
    expect_equal(status, 200, "the status of %s, with %r" % (path, response))
    return response


@contextlib.contextmanager
def stream(server, path, *requests, headers=None):
    """Sends the requests of a stream, and gives an iterator over the objects that come."""
    body = b"".join(encode(request) for request in requests)
    with response_to(server, "POST", "/v3/" + path, body, headers) as response:
        yield (json.loads(line) for line in response)
