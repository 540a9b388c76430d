"""
Writes the container image of kvapp as one file, which podman, docker, skopeo and containerd load:

    image.py VERSION SECONDS OUT PROGRAM...

It is an image for each processor, named by the end of the program's name (kvapp-x86_64), and an
index of them (OCI Image Format). Each has one layer: the program, the folders that a server needs,
since the root is read-only, and the public authorities, by which backups trust a bucket. Docker
without containerd's store reads `manifest.json` instead, in which an image has one processor: there
the first program gets the name without a suffix.

SECONDS is the time of everything in it, so the same programs and authorities give the same bytes.
"""

import glob
import gzip
import hashlib
import io
import json
import pathlib
import sys
import tarfile
import time

ARCHITECTURES = {"x86_64": {"architecture": "amd64"},
                 "aarch64": {"architecture": "arm64", "variant": "v8"}}
USER = 65532
FOLDERS = [("bin", 0o755, 0), ("data", 0o700, USER), ("dev", 0o755, 0), ("etc", 0o755, 0),
           ("proc", 0o555, 0), ("sys", 0o555, 0), ("tmp", 0o1777, 0)]
# Those of Debian's ca-certificates. The bundle in /etc may also have private ones of this machine.
AUTHORITIES = "/usr/share/ca-certificates/mozilla/*.crt"
# Only buckets trust them. At the system's path, so would a client without --tls-ca.
BUNDLE = "etc/public-authorities.pem"
CONFIG = {
    "User": "%d:%d" % (USER, USER),
    "Env": ["PATH=/bin", "KVAPP_DATA_DIR=/data", "KVAPP_LISTEN=[::]:8080",
            "KVAPP_HTTP_HOST=::", "KVAPP_INITIAL_PASSWORD_FILE=/data/password",
            "AWS_CA_BUNDLE=/" + BUNDLE],
    "Entrypoint": ["kvapp"],
    "Cmd": ["server"],
    "WorkingDir": "/",
    "ExposedPorts": {"8080/tcp": {}, "9080/tcp": {}, "10080/tcp": {}, "12080/tcp": {}},
    "Volumes": {"/data": {}},
    "StopSignal": "SIGTERM",
}
SECOND = 1000 * 1000 * 1000  # in nanoseconds
# Docker's addition to the format, which others ignore. Swarm replaces a server that fails it, which
# would not help one that only lacks the others.
HEALTHCHECK = {"Test": ["CMD", "kvapp", "server", "--probe", "live"], "Interval": 10 * SECOND,
               "Timeout": 5 * SECOND, "StartPeriod": 60 * SECOND, "Retries": 3}


def add(archive, name, content, seconds, mode=0o644, owner=0):
    entry = tarfile.TarInfo(name)
    entry.mode, entry.mtime, entry.uid, entry.gid = mode, seconds, owner, owner
    if content is None:
        entry.type = tarfile.DIRTYPE
        archive.addfile(entry)
    else:
        entry.size = len(content)
        archive.addfile(entry, io.BytesIO(content))


def authorities():
    paths = sorted(glob.glob(AUTHORITIES))
    if not paths:
        sys.exit("image.py: the image needs the CA certificates in %s" % AUTHORITIES)
    return b"".join(pathlib.Path(path).read_bytes() for path in paths)


def layer(program, seconds):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for name, mode, owner in FOLDERS:
            add(archive, name, None, seconds, mode, owner)
        with open(program, "rb") as file:
            add(archive, "bin/kvapp", file.read(), seconds, 0o755)
        add(archive, BUNDLE, authorities(), seconds)
    return out.getvalue()


class Image:
    """The files of the archive, of which most are named by their checksums."""

    def __init__(self):
        self.files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}'}

    def add(self, kind, content, **more):
        """Gives the descriptor by which others refer to it."""
        if not isinstance(content, bytes):
            content = json.dumps(content).encode()
        name = hashlib.sha256(content).hexdigest()
        self.files["blobs/sha256/" + name] = content
        return {"mediaType": "application/vnd.oci.image." + kind, "digest": "sha256:" + name,
                "size": len(content), **more}

    def write(self, path, seconds):
        with tarfile.open(path, mode="w", format=tarfile.GNU_FORMAT) as archive:
            for name in ("blobs", "blobs/sha256"):
                add(archive, name, None, seconds, 0o755)
            for name, content in sorted(self.files.items()):
                add(archive, name, content, seconds)


def add_program(image, program, labels, seconds):
    """Gives the descriptors of the manifest, the configuration and the layer."""
    platform = ARCHITECTURES[program.rsplit("-", 1)[1]]
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))
    files = layer(program, seconds)
    packed = image.add("layer.v1.tar+gzip", gzip.compress(files, 9, mtime=0))
    config = image.add("config.v1+json", dict(
        platform, os="linux", created=created,
        config=dict(CONFIG, Labels=labels, Healthcheck=HEALTHCHECK),
        rootfs={"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(files).hexdigest()]},
        history=[{"created": created, "created_by": "./dev image"}]))
    manifest = image.add("manifest.v1+json", {
        "schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config, "layers": [packed]}, platform=dict(platform, os="linux"))
    return manifest, config, packed


def path_of(descriptor):
    return "blobs/" + descriptor["digest"].replace(":", "/")


def main():
    version, seconds, out, *programs = sys.argv[1:]
    seconds = int(seconds)
    name = "kvapp:" + version
    labels = {"org.opencontainers.image.title": "kvapp",
              "org.opencontainers.image.description":
                  "A replicated key-value store that speaks the Redis and etcd protocols",
              "org.opencontainers.image.version": version,
              "org.opencontainers.image.licenses": "Apache-2.0"}
    image = Image()
    manifests, of_docker = [], []
    for program in programs:
        manifest, config, packed = add_program(image, program, labels, seconds)
        suffix = "-" + manifest["platform"]["architecture"] if manifests else ""
        manifests.append(manifest)
        of_docker.append({"Config": path_of(config), "RepoTags": [name + suffix],
                          "Layers": [path_of(packed)]})
    kind = "application/vnd.oci.image.index.v1+json"
    index = image.add("index.v1+json",
                      {"schemaVersion": 2, "mediaType": kind, "manifests": manifests},
                      annotations={"org.opencontainers.image.ref.name": name,
                                   "io.containerd.image.name": "docker.io/library/" + name})
    image.files["index.json"] = json.dumps(
        {"schemaVersion": 2, "mediaType": kind, "manifests": [index]}).encode()
    image.files["manifest.json"] = json.dumps(of_docker).encode()
    image.write(out, seconds)


if __name__ == "__main__":
    main()
