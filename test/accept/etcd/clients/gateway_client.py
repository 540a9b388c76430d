"""etcd3gw, which uses the JSON gateway."""
import contextlib
import sys

from etcd3gw.client import Etcd3Client  # pylint: disable=import-error # for ./dev accept only
from etcd3gw.exceptions import ConnectionFailedError  # pylint: disable=import-error

for url in sys.argv[1:]:  # The library takes one endpoint, so the application must fail over.
    host, port = url.removeprefix("http://").split(":")
    client = Etcd3Client(host, port, api_path="/v3/")
    with contextlib.suppress(ConnectionFailedError):
        client.put("gateway/a", "1")
        break
first = client.get("gateway/a", metadata=True)[0][1]["mod_revision"]
print("swapped", client.replace("gateway/a", "1", "2"), client.replace("gateway/a", "1", "3"))
client.put("gateway/b", "4", lease=client.lease(2))
print("listed", *(value.decode() for value, _ in client.get_prefix("gateway/")))
events, cancel = client.watch_prefix("gateway/", start_revision=first)
print("watched", *(next(events)["kv"].get("value", b"gone").decode() for _ in range(4)))
cancel()
