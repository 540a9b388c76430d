"""python-etcd3: see test_etcd_clients.py for what each client does."""
import sys

import etcd3  # pylint: disable=import-error # installed by ./dev accept only

# The library takes one host, but gRPC accepts a list of addresses there, and fails over.
TARGET = "ipv4:" + ",".join(url.removeprefix("http://") for url in sys.argv[1:])
host, port = TARGET.rsplit(":", 1)
client = etcd3.client(host, port)
first = client.put("python/a", "1").header.revision
print("swapped", client.replace("python/a", "1", "2"), client.replace("python/a", "1", "3"))
client.put("python/b", "4", lease=client.lease(2))
print("listed", *(value.decode() for value, _ in client.get_prefix("python/")))
events, _ = client.watch_prefix("python/", start_revision=first)
print("watched", *(next(events).value.decode() or "gone" for _ in range(4)))
