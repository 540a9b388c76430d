"""The steps of renewals, rotations and revocations, as in docs/SECURITY.md."""

import re
import shutil
import ssl
from pathlib import Path

import resp
from clients import Redis, error_of
from deployment import GONE, Deployment
from description import why_not_isolated
from machine import Machine
from recovery import await_recovery, insist

BLOCKS = re.compile(r"(?s)-----BEGIN .*-----END [^\n]*\n")


def await_certificates(site: Deployment, machines: list[Machine], name: str = "") -> None:
    """Each data member must serve a certificate that ca.pem verifies, and that has the name."""
    trust = ssl.create_default_context(cafile=site.terminal.directory / "certs/ca.pem")

    def why_old() -> str:
        for member in site.members:
            if member.has_data and member.machine in machines:
                try:
                    with resp.Connection(member.client_address, 5, tls=trust) as connection:
                        names = connection.socket.getpeercert()["subjectAltName"]
                except GONE as error:
                    return f"{member.address} serves no valid certificate: {error}"
                if name and ("DNS", name) not in names:
                    return f"{member.address} still serves its old certificate"
        return ""

    await_recovery(site, why_old, promise=8)


def renew(site: Deployment, name: str) -> None:
    """A new name makes every certificate due."""
    machines = site.in_use
    insist(site, "cert", "--renew", "--names", name)
    await_certificates(site, machines, name)


def rotate(site: Deployment) -> None:
    certs, new, old = (site.terminal.directory / name for name in ("certs", "new", "old"))

    def also_trust(other: Path) -> None:
        with open(certs / "ca.pem", "ab") as file:
            file.write((other / "ca.pem").read_bytes())

    with site.editing:
        site.terminal.run("cert", "--dir", new)
        site.tls.load_verify_locations(new / "ca.pem")
        also_trust(new)
    insist(site, "cert", "--renew")
    with site.editing:
        certs.rename(old)
        new.rename(certs)
        also_trust(old)
    insist(site, "cert", "--renew")
    shutil.rmtree(old)
    insist(site, "cert", "--drop-old-ca")
    await_certificates(site, site.in_use)


def revoke(site: Deployment, machine: Machine) -> Path:
    """Returns the file with the machine's new key."""
    output = insist(site, "client", "revoke", "server", machine.host)

    def why_not_cut_off() -> str:
        for shard in site.timeline.shard_numbers:
            others = [one for one in site.members_of(shard) if one.machine is not machine]
            if text := why_not_isolated(site.listed_members(shard, others), machine.host):
                return f"after the revocation of {machine}, in shard {shard}, {text}"
        return ""

    await_recovery(site, why_not_cut_off, promise=8)
    for member in machine.members.values():
        if member.has_data:
            with Redis(site, member) as client:
                if not error_of(client.ask("SET", "Revoked" + site.tag_of(member.shard), "yes")):
                    site.timeline.violate(8, f"the revoked {machine} has completed a SET")
    return Path(re.findall(r"kvapp cert --install kvapp\.conf < (\S+)", output)[0])


def install_key(site: Deployment, machine: Machine, file: Path) -> None:
    """The only command that may change a machine's file, and only its certificates and its key."""
    site.run_on(machine, "cert", "--install", machine.config, stdin=file.read_bytes())
    text = machine.config.read_text()
    if BLOCKS.sub("", text) != BLOCKS.sub("", machine.text):
        site.timeline.violate(8, f"a new key has changed the options of {machine}")
    machine.text = text
