"""
The Debian packages, on a Debian 12 of their own in a temporary folder, with its systemd.

KVAPP_PACKAGES names a folder with packages that `./dev package` made before, or KVAPP_DIST the
directory of `./dev release`. Either saves a build.
KVAPP_RELEASED_PACKAGE names the package of a release to upgrade from; without it, one is imitated.
"""
# packages: debootstrap lintian man-db util-linux iproute2 procps build-essential debhelper
# packages: etcd-client redis-tools

import glob
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from bucket import Bucket
from certificates import Authority
from cluster import Environment
from debian_system import Debian, bootstrap, call, needs_of, with_version
from manual import commands_of, root_commands_of
from quick_start import installation_of, run_quick_start
from tap import Skip, case, expect, expect_equal, run, wait_until

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
PREBUILT = os.environ.get("KVAPP_PACKAGES") or os.environ.get("KVAPP_DIST")
PACKAGES = PREBUILT or os.path.join(ROOT, "build-package")
TOOLS = ["gcc", "libc6-dev", "needrestart", "pkg-config"]
# Nobody uploads these packages to Debian, so they have no address for mail and close no bug. A list
# of symbols would be new with each version, as the library's name is. The service needs systemd.
NOT_FOR_US = ["bogus-mail-host", "bogus-mail-host-in-debian-changelog", "no-symbols-control-file",
              "initial-upload-closes-no-bugs",
              "package-supports-alternative-init-but-no-init.d-script",
              # The compiler cuts some texts into pieces, which look like words with mistakes.
              "spelling-error-in-binary"]
EXPOSURE_MAX = 20  # tenths; systemd calls up to 4.9 fine
DATA = "/var/lib/kvapp"
CONFIGURATION = "/etc/kvapp/kvapp.conf"
TWO_LINES = "bind = 127.0.0.11:8080\ncluster = 1=127.0.0.11:8080\n"
BACKUP_SETTINGS = "/etc/default/kvapp-backup"
FILES = "/srv/.config/kvapp"  # of `kvapp init`


def package(name):
    found = [path for path in glob.glob(os.path.join(PACKAGES, name + "_*.deb"))
             if "-dbgsym_" not in path]
    expect_equal(len(found), 1, "packages %s in %s" % (name, PACKAGES))
    return found[0]


SHARED = {}  # the folder for the Debian, and then the Debian


def debian():
    """The one Debian of all cases. The first case that needs it makes it."""
    if os.geteuid() != 0:
        raise Skip("only root can make a Debian")
    if "made" not in SHARED:
        folder = os.path.join(SHARED["folder"], "debian")
        needed = needs_of(package("kvapp")) | needs_of(package("libkvapp[0-9]*"))
        bootstrap(folder, "bookworm", needed | set(TOOLS))
        SHARED["made"] = Debian(folder)
    return SHARED["made"]


def without_kvapp():
    """The Debian, without anything that earlier cases have left."""
    machine = debian()
    machine.run("dpkg", "--purge", "kvapp")
    machine.run("sh", "-c", "rm -rf /var/lib/kvapp* /var/backups/kvapp /srv/* /srv/.config /home/*")
    return machine


def serving():
    """The Debian with a new server, whose key `planet` is mars."""
    machine = without_kvapp()
    machine.install(package("kvapp"))
    machine.run("systemctl", "start", "kvapp")
    machine.run("kvapp", "client", "put", "planet", "mars")
    return machine


def expect_planet(machine, when):
    expect_equal(machine.run("kvapp", "client", "get", "planet"), "mars", when)


def process_of(machine, unit):
    return machine.run("systemctl", "show", "--value", "--property=MainPID", unit)


@case(timeout=3000)  # It builds the packages, with two more compilations for PGO.
def lintian_and_man_have_no_complaints(env):
    if not PREBUILT:
        call("./dev", "package", cwd=ROOT)
    expect_equal(call("lintian", "--allow-root", "--display-info", "--suppress-tags",
                      ",".join(NOT_FOR_US), *glob.glob(PACKAGES + "/*.deb")), "", "of lintian")
    call("dpkg-deb", "--extract", package("kvapp"), env.folder)
    pages = glob.glob(env.folder + "/usr/share/man/man*/*")
    expect(len(pages) > 10, "each subcommand has a page:", pages)
    for page in pages:
        call("lexgrog", page)
        expect_equal(call("sh", "-c", 'man --warnings --local-file "$0" >/dev/null', page), "",
                     "warnings of man")


@case(timeout=900)
def an_installed_server_runs_and_reloads_and_comes_back_after_a_crash(env):
    del env
    machine = debian()
    machine.install(package("kvapp"))
    expect_equal(machine.run("systemctl", "is-active", "kvapp", status=3), "inactive", "new server")
    machine.run("systemctl", "start", "kvapp")
    expect_equal(machine.run("kvapp", "client", "put", "planet", "earth"), "OK", "a put")
    machine.run("systemctl", "reload", "kvapp")
    machine.run("kvapp", "client", "config", "set", "priority", "3")
    machine.run("kvapp", "client", "config", "save")
    expect("priority = 3" in machine.run("cat", "/etc/kvapp/kvapp.conf"), "it can save options")
    machine.run("systemctl", "kill", "--signal=KILL", "kvapp")
    wait_until(lambda: "earth" in subprocess.run(
        machine.command("kvapp", "client", "get", "planet"), capture_output=True,
        check=False).stdout.decode(), 10, "it answers after a crash")


@case(timeout=900)
def a_reload_fails_and_says_why_if_the_configuration_has_a_mistake(env):
    del env
    machine = debian()
    machine.install(package("kvapp"))
    machine.run("systemctl", "start", "kvapp")
    machine.run("sh", "-c", "echo nonsense = 1 >>/etc/kvapp/kvapp.conf")
    machine.run("systemctl", "reload", "kvapp", status=1)
    expect("nonsense: unknown option" in machine.run("systemctl", "status", "kvapp"),
           "the status has the mistake")
    machine.run("sed", "-i", "/nonsense/d", "/etc/kvapp/kvapp.conf")
    machine.run("systemctl", "reload", "kvapp")


def paste(*commands: str) -> str:
    """Runs them as root, whose home is /srv."""
    return str(debian().run("env", "HOME=/srv", "sh", "-ec", "\n".join(["cd", *commands])))


def serving_from_init(options: str = "") -> Debian:
    """As `serving`, but with a cluster from `kvapp init`."""
    machine: Debian = without_kvapp()
    machine.install(package("kvapp"))
    machine.write("/etc/hosts", "127.0.0.1 localhost\n127.0.0.11 db1\n")
    expect("sudo kvapp join" in paste("kvapp init db1 " + options), "`init` names the command")
    paste(f"cp -p {FILES}/server-1.conf .", *root_commands_of("DEPLOYING.md", "Debian package"),
          "kvapp client put planet mars")
    return machine


@case(timeout=900)
def the_manual_upgrades_backs_up_and_restores_a_cluster_from_init(env: Environment) -> None:
    machine = serving_from_init()
    before = process_of(machine, "kvapp")
    upgrade = root_commands_of("UPGRADING.md", "Upgrading")
    shutil.copy(with_version(env.folder, package("kvapp"), "99.0-1"),
                os.path.join(machine.folder, "srv", upgrade[0].split()[-1]))
    paste(*upgrade)
    expect_equal(paste("dpkg-query --show kvapp").split(), ["kvapp", "99.0-1"], "the package")
    expect(process_of(machine, "kvapp") not in (before, "0"), "the new version runs")

    login = paste(*commands_of("BACKUP.md", "The backup service"))
    password = re.findall(r"rediss://backup:(\w+)@", login)[0]
    paste(f"install -m 644 {FILES}/certs/ca.pem /srv")
    machine.write(BACKUP_SETTINGS, "DESTINATION=/var/backups/kvapp\nLOG_EVERY=10s\n"
                  "KVAPP_CLUSTER=db1:8080\nKVAPP_TLS_CA=/srv/ca.pem\nKVAPP_USER=backup\n"
                  f"KVAPP_PASSWORD={password}\n")
    paste(*root_commands_of("BACKUP.md", "The backup service"))
    backup = wait_until(lambda: glob.glob(machine.folder + "/var/backups/kvapp/*.backup"), 30,
                        "a backup")[0]
    shutil.copy(backup, machine.folder + "/srv/monday.kvapp")

    paste("systemctl stop kvapp-backup kvapp", f"mv {DATA} old")
    paste(*root_commands_of("BACKUP.md", "Restoring a backup"), "systemctl start kvapp")
    expect_equal(paste("kvapp client get planet"), "mars", "the key after the restore")
    machine.run("systemctl", "disable", "--now", "kvapp", "kvapp-backup")
    without_kvapp()


@case(timeout=900)
def the_service_runs_and_renews_with_the_file_of_init(env):
    del env
    machine = serving_from_init("--days 20")
    expect(machine.has(DATA + "/IDENTITY"), "the data is in the service's directory")
    machine.run("runuser", "-u", "kvapp-backup", "--", "test", "-r", CONFIGURATION, status=1)
    expect("renewed" in paste("kvapp cert --renew"), "the certificate is renewed")
    expect("Nothing to do" in paste("kvapp cert --renew"), "nothing is left to renew")
    expect_equal(paste("kvapp client health"), "OK, the cluster serves reads and writes", "health")
    paste(f"cmp server-1.conf {CONFIGURATION}")
    machine.run("systemctl", "reload", "kvapp")
    password = paste(f"kvapp reset-admin --config {CONFIGURATION} 2>/dev/null")
    expect_equal(paste(f"KVAPP_PASSWORD={password} kvapp client get planet"), "mars", "the key")
    machine.run("systemctl", "disable", "--now", "kvapp")
    without_kvapp()


@case(timeout=900)
def the_service_runs_the_shards_of_a_split(env: Environment) -> None:
    del env
    machine = serving_from_init()
    service = process_of(machine, "kvapp")
    paste("kvapp client config set check-slots enforce", "kvapp client shard split 0 db1 --yes",
          "kvapp client put a 1", "kvapp client put b 2")

    def expect_shards(when: str) -> None:
        wait_until(lambda: re.findall(r"shard (\d): node \d+ is the leader", machine.run(
            "systemctl", "show", "--property=StatusText", "kvapp")) == ["0", "1"], 30, when)
        expect_equal(paste("kvapp client get a", "kvapp client get b").split(), ["1", "2"], when)
    expect_shards("after the split")
    paste("pkill -KILL -x kvapp-shard-1", "pkill -KILL -x kvapp-agent", "systemctl reload kvapp")
    expect_shards("after a crash")
    expect_equal(process_of(machine, "kvapp"), service, "the service's main process")
    paste("systemctl restart kvapp", f"cmp server-1.conf {CONFIGURATION}")
    expect_shards("after a restart")
    machine.run("systemctl", "disable", "--now", "kvapp")
    without_kvapp()


@case(timeout=900)
def one_machine_runs_several_servers(env):
    del env
    machine = debian()
    machine.install(package("kvapp"))
    machine.write("/etc/kvapp/two.conf", "bind = 127.0.0.1:7100\n")
    machine.run("systemctl", "start", "kvapp", "kvapp@two")
    expect_equal(machine.run("kvapp", "client", "--cluster", "127.0.0.1:7100", "put", "a", "b"),
                 "OK", "a put")
    expect(machine.has("/var/lib/kvapp-two/IDENTITY"), "the second has its own data")


@case(timeout=900)
def the_package_runs_the_quick_start(env: Environment) -> None:
    machine = without_kvapp()
    machine.install(package("kvapp"))
    start, kvapp, data = installation_of("Debian package")
    expect_equal((start[0], kvapp[0]), ("sudo", "sudo"), "the manual's commands run as root")
    machine.run(*start[1:])
    with machine.network():
        run_quick_start(env, machine.command(*kvapp[1:]), data)


@case(timeout=900)
def upgrades_and_removals_keep_the_data(env):
    machine = serving()
    before = process_of(machine, "kvapp")
    expect("the old version is still running" in machine.install(
        with_version(env.folder, package("kvapp"), "99.0-1")), "advice")
    expect_equal(process_of(machine, "kvapp"), before, "process after the upgrade")
    machine.run("systemctl", "restart", "kvapp")
    expect_planet(machine, "after the upgrade")
    machine.run("dpkg", "--remove", "kvapp")
    expect(not machine.run("pgrep", "kvapp", status=1), "a removal ends the server")
    expect(machine.has(DATA + "/IDENTITY"), "the data are there after a removal")
    expect(machine.has(CONFIGURATION), "and so is the configuration")
    expect(DATA in machine.run("dpkg", "--purge", "kvapp"), "it says where the data are")
    expect(machine.has(DATA + "/IDENTITY"), "the data are there after a purge")
    expect(not machine.has("/etc/kvapp"), "and the configuration is not")


def as_released(folder):
    """Up to version 0.3.0, dpkg managed the configuration file."""
    with open(folder + CONFIGURATION, "w", encoding="utf-8") as file:
        file.write("# The help of an old version.\ndata-dir = /var/lib/kvapp\n")
    with open(folder + "/DEBIAN/conffiles", "a", encoding="utf-8") as file:
        file.write(CONFIGURATION + "\n")


def with_other_examples(folder):
    for name in ("kvapp.conf", "kvapp-backup"):
        with open(folder + "/usr/share/kvapp/" + name, "a", encoding="utf-8") as file:
            file.write("# The help of a new option.\n")


@case(timeout=900)
def upgrades_ask_nothing_and_leave_changed_files_alone(env):
    machine = without_kvapp()
    machine.install(os.environ.get("KVAPP_RELEASED_PACKAGE")
                    or with_version(env.folder, package("kvapp"), "0.3.0-1", as_released))
    machine.run("sh", "-c", 'echo priority = 3 >>"$0"', CONFIGURATION)
    machine.write(BACKUP_SETTINGS, "KEEP=3\n")
    machine.run("systemctl", "enable", "--now", "kvapp")
    machine.run("kvapp", "client", "put", "planet", "mars")
    before = machine.run("cat", CONFIGURATION, BACKUP_SETTINGS)
    for newer in (package("kvapp"),
                  with_version(env.folder, package("kvapp"), "99.0-1", with_other_examples)):
        process = process_of(machine, "kvapp")
        machine.install(newer)
        expect_equal(process_of(machine, "kvapp"), process, "process after the upgrade")
        expect_equal(machine.run("cat", CONFIGURATION, BACKUP_SETTINGS), before, "the files")
        expect_equal(machine.run("systemctl", "is-enabled", "kvapp", "kvapp-backup"),
                     "enabled\ndisabled", "what starts with the machine")
        machine.run("systemctl", "restart", "kvapp")
        expect_planet(machine, "after the upgrade")


@case(timeout=900)
def needrestart_names_the_servers_and_restarts_none(env):
    machine = serving()
    machine.write("/etc/kvapp/two.conf", "bind = 127.0.0.1:7100\n")
    machine.run("systemctl", "start", "kvapp@two")
    before = {unit: process_of(machine, unit) for unit in ("kvapp", "kvapp@two")}
    machine.install(with_version(env.folder, package("kvapp"), "99.0-1"))
    output = machine.run("needrestart", "-l", "-r", "a")
    for unit, process in before.items():
        expect(unit + ".service" in output, "it has noticed the new program", output)
        expect_equal(process_of(machine, unit), process, output)


@case(timeout=900)
def two_lines_that_were_written_before_the_installation_start_a_server(env):
    del env
    machine = without_kvapp()
    machine.write(CONFIGURATION, TWO_LINES)
    machine.install(package("kvapp"))
    expect_equal(machine.run("cat", CONFIGURATION), TWO_LINES.strip(), "the file")
    machine.run("systemctl", "start", "kvapp")
    expect_equal(machine.run("kvapp", "client", "put", "a", "b"), "OK", "a put")
    expect(machine.has(DATA + "/IDENTITY"), "the data are at their usual place")


@case(timeout=900)
def a_server_keeps_its_data_when_the_line_with_their_folder_is_lost(env):
    del env
    machine = serving()
    machine.write(CONFIGURATION, "priority = 3\n")
    machine.run("systemctl", "reload", "kvapp")
    machine.run("systemctl", "restart", "kvapp")
    expect_planet(machine, "after the restart")


@case(timeout=900)
def data_and_records_can_move_behind_links(env):
    del env
    for disk in ("/srv", "/home"):
        machine = serving()
        machine.run("sh", "-ec", """
            systemctl stop kvapp
            echo audit = /var/log/kvapp/audit.log >>/etc/kvapp/kvapp.conf
            cp -r /var/lib/kvapp "$0/the data"  # The copy belongs to root.
            mv /var/log/kvapp "$0/log"
            rm -r /var/lib/kvapp
            ln -s "$0/the data" /var/lib/kvapp
            ln -s "$0/log" /var/log/kvapp""", disk)
        machine.install(package("kvapp"))
        machine.run("systemctl", "start", "kvapp")
        expect_planet(machine, "on " + disk)
        expect(machine.has(disk + "/log/audit.log"), "the record is on " + disk)
        machine.run("dpkg", "--purge", "kvapp")
        expect(machine.has(disk + "/the data/IDENTITY"), "the data are there after a purge")


@case(timeout=900)
def a_server_waits_for_the_disk_behind_its_link(env):
    del env
    machine = serving()
    machine.write("/etc/systemd/system/srv-disk.mount",
                  "[Mount]\nWhat=/srv/real\nWhere=/srv/disk\nOptions=bind\n")
    machine.run("sh", "-ec", """
        systemctl stop kvapp
        mv /var/lib/kvapp /srv/real
        mkdir /srv/disk
        ln -s /srv/disk /var/lib/kvapp
        systemctl daemon-reload""")
    try:
        machine.run("systemctl", "start", "kvapp")
        expect_planet(machine, "with a disk that was not mounted")
    finally:
        machine.run("systemctl", "stop", "kvapp", "srv-disk.mount")
        machine.run("rm", "/etc/systemd/system/srv-disk.mount")


@case(timeout=900)
def a_server_says_how_to_allow_another_folder_for_its_data(env):
    del env
    machine = serving()
    machine.run("install", "-d", "-o", "kvapp", "/srv/kvapp")
    machine.write(CONFIGURATION, "data-dir = /srv/kvapp\n")
    machine.run("systemctl", "restart", "kvapp", status=1)
    wait_until(lambda: "ReadWritePaths=" in machine.run("journalctl", "--unit=kvapp"), 10,
               "the journal has the cure")


@case(timeout=900)
def a_wrong_link_starts_no_server_and_changes_no_owner(env):
    del env
    machine = serving()
    machine.run("sh", "-ec", "systemctl stop kvapp; mv /var/lib/kvapp /srv; touch /srv/other")
    for place, cause in (("/srv/missing", "Is its disk mounted?"),
                         ("/srv", "contains other files")):
        machine.run("ln", "-sfn", place, DATA)
        machine.run("systemctl", "start", "kvapp", status=1)
        wait_until(lambda cause=cause: cause in machine.run("journalctl", "--unit=kvapp*"), 10,
                   "the journal has the cause")
    expect_equal(machine.run("stat", "--format=%U", "/srv", "/srv/other"), "root\nroot", "owners")


@case(timeout=900)
def the_service_for_backups_needs_a_destination_and_its_backups_restore(env):
    machine = serving()
    machine.run("systemctl", "start", "kvapp-backup", status=1)
    wait_until(lambda: "DESTINATION: set it in " + BACKUP_SETTINGS in machine.run(
        "journalctl", "--unit=kvapp-backup"), 10, "the journal has the cause")
    machine.run("sed", "-i", "s/^#DESTINATION/DESTINATION/", BACKUP_SETTINGS)
    machine.run("systemctl", "restart", "kvapp-backup")
    backup = wait_until(lambda: glob.glob(machine.folder + "/var/backups/kvapp/*.backup"), 30,
                        "a backup")[0][len(machine.folder):]
    for secret in (backup, BACKUP_SETTINGS):
        machine.run("runuser", "-u", "kvapp", "--", "test", "-r", secret, status=1)
    before = process_of(machine, "kvapp-backup")
    machine.install(with_version(env.folder, package("kvapp"), "99.0-1"))
    expect(process_of(machine, "kvapp-backup") not in (before, "0"), "the new version runs")
    machine.run("systemctl", "stop", "kvapp", "kvapp-backup")
    machine.write(CONFIGURATION, TWO_LINES)
    machine.run("sh", "-ec", """
        rm -r /var/lib/kvapp
        install -d -o kvapp /srv/kvapp
        ln -s /srv/kvapp /var/lib/kvapp
        runuser -u kvapp -- kvapp restore --config /etc/kvapp/kvapp.conf - <"$0"
        systemctl start kvapp""", backup)
    expect_planet(machine, "after the restore")
    machine.run("dpkg", "--purge", "kvapp")
    expect(machine.has(backup) and not machine.has(BACKUP_SETTINGS), "a purge keeps only backups")


@case(timeout=900)
def the_service_for_backups_writes_to_a_bucket_and_shows_no_key(env):
    machine = serving()
    authority = Authority(env.folder)
    os.chmod(shutil.copy(authority.path, machine.folder + "/etc/bucket.pem"), 0o644)
    with machine.network(), Bucket(authority.sign("bucket")) as bucket:
        settings = bucket.variables(DESTINATION="s3://vault/kvapp", AWS_CA_BUNDLE="/etc/bucket.pem")
        machine.write(BACKUP_SETTINGS, "".join("%s=%s\n" % pair for pair in settings.items()))
        machine.run("systemctl", "restart", "kvapp-backup")
        wait_until(bucket.keys, 30, "the bucket has a backup")
        shown = machine.run("sh", "-c", "ps -efww; journalctl; systemctl show kvapp-backup")
        expect(bucket.secret not in shown, "the key is shown nowhere")
        machine.run("systemctl", "stop", "kvapp-backup")


@case(timeout=900)
def systemd_accepts_the_units_and_finds_them_well_confined(env):
    del env
    machine = debian()
    machine.install(package("kvapp"))
    for unit in ("kvapp.service", "kvapp@two.service", "kvapp-backup.service"):
        expect_equal(machine.run("systemd-analyze", "--man=no", "verify", unit), "",
                     "complaints about " + unit)
        machine.run("systemd-analyze", "security", "--threshold=%d" % EXPOSURE_MAX, unit)


@case(timeout=900)
def a_program_uses_the_library(env):
    del env
    machine = debian()
    machine.install(package("libkvapp[0-9]*"), package("libkvapp-dev"))
    source = "/usr/share/doc/libkvapp-dev/examples/embed.c"
    machine.run("sh", "-ec", 'cc -pthread -o /tmp/embed "$0" $(pkg-config --cflags --libs kvapp)',
                source)
    expect_equal(machine.run("/tmp/embed", "127.0.0.1:7000", "/tmp/data"), "start 1", "its output")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="kvapp-test-") as folder:
        SHARED["folder"] = folder
        try:
            run()
        finally:
            if "made" in SHARED:
                SHARED["made"].stop()
