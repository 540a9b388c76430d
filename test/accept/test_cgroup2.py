"""
The container tests on a kernel with cgroup v2, which also charges socket buffers to a container.
Debian's kernel runs under QEMU without a network, and sees this machine's files read-only.

Emulation is about 15 times slower than the host, which would trip the timeouts of the server and of
the tests. So the guest's clock counts instructions instead of following the host's.

KVAPP_GUEST_COMMAND runs another shell command in the guest instead, such as a single case.
"""
# packages: qemu-system-x86 busybox-static cpio kmod e2fsprogs

import glob
import os
import pathlib
import platform
import re
import shlex
import shutil
import subprocess
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(TESTS, "lib"))

from cluster import Environment, die_with_parent
from tap import Skip, case, expect, run

PROGRAMS = ("test_containers.py", "test_full_cache.py")
MODULES = ("virtio_pci", "virtio_blk", "9pnet_virtio", "9p", "crc32c_generic", "ext4")
# The last three turn off protections that are very slow under emulation.
KERNEL_OPTIONS = ("console=ttyS0 quiet panic=-1 "
                  "mitigations=off init_on_alloc=0 hardened_usercopy=off")
# The data directories are on a disk, because the files of a tmpfs would count as memory.
INIT = """#!/busybox sh
for module in /*.ko; do /busybox insmod $module; done
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
/busybox mount -t proc proc /host/proc
/busybox mount -t sysfs sys /host/sys
/busybox mount -t devtmpfs dev /host/dev
/busybox mount -t cgroup2 groups /host/sys/fs/cgroup
/busybox mount -t ext4 /host/dev/vda /host/var/tmp
/busybox ip link set lo up
echo +memory >/host/sys/fs/cgroup/cgroup.subtree_control
ulimit -n 65536
TMPDIR=/var/tmp PATH=/usr/bin:/usr/sbin /busybox chroot /host /bin/sh -c {command}
echo "the guest's status: $?"
/busybox poweroff -f
"""


def output(*words: str, cwd: str = "/") -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True, cwd=cwd).stdout


def unpack_kernel() -> tuple[str, list[str]]:
    """Returns the image, and the modules in loading order. Installing the package would change how
    this machine boots."""
    version = re.findall(r"Depends: linux-image-(\S+)",
                         output("apt-cache", "depends", "linux-image-amd64"))[0]
    root = os.path.join(TESTS, "..", "build-kernel", version)
    if not os.path.exists(f"{root}/lib/modules/{version}/modules.dep"):
        os.makedirs(root, exist_ok=True)
        output("apt-get", "download", "linux-image-" + version, cwd=root)
        output("dpkg-deb", "--extract", glob.glob(root + "/*.deb")[0], root)
        if not os.path.exists(root + "/lib"):
            os.symlink("usr/lib", root + "/lib")
        output("/sbin/depmod", "--basedir", root, version)
    needed = output("/sbin/modprobe", "--dirname", root, "--set-version", version, "--all",
                    "--show-depends", *MODULES)
    modules = dict.fromkeys(re.findall(r"insmod (\S+)", needed))
    return f"{root}/boot/vmlinuz-{version}", list(modules)


def make_initramfs(directory: str, modules: list[str], command: str) -> str:
    root = pathlib.Path(directory, "initramfs")
    (root / "host").mkdir(parents=True)
    shutil.copy("/bin/busybox", root)
    for number, module in enumerate(modules):
        shutil.copy(module, root / f"{number:02}.ko")
    (root / "init").write_text(INIT.format(command=shlex.quote(command)), encoding="utf-8")
    (root / "init").chmod(0o755)
    output("sh", "-c", "find . | cpio --quiet --create --format newc >../initrd", cwd=str(root))
    return os.path.join(directory, "initrd")


def run_in_guest(env: Environment, command: str) -> str:
    kernel, modules = unpack_kernel()
    disk, lines = os.path.join(env.folder, "disk"), []
    output("/sbin/mkfs.ext4", "-q", disk, "16G")
    with subprocess.Popen(
            ["qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere",
             "-icount", "shift=0", "-m", "4G", "-nodefaults", "-nic", "none",
             "-display", "none", "-serial", "stdio", "-no-reboot", "-kernel", kernel,
             "-append", KERNEL_OPTIONS,
             "-initrd", make_initramfs(env.folder, modules, command),
             "-drive", f"file={disk},format=raw,if=virtio,cache=unsafe", "-virtfs",
             "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace",
            preexec_fn=die_with_parent) as guest:
        for line in guest.stdout:
            print("#", line.rstrip(), flush=True)
            lines.append(line)
    return "".join(lines)


@case(timeout=3 * 3600)
def the_container_tests_pass_under_cgroup_v2(env: Environment) -> None:
    if platform.machine() != "x86_64":
        raise Skip("the guest runs this machine's programs, and its kernel is for x86-64")
    binary = os.path.abspath(env.binary)
    command = "status=0; " + "".join(
        shlex.join([sys.executable, os.path.join(TESTS, "redis/clients", program),
                    "--kvapp", binary, "--release", binary]) + " || status=1; "
        for program in PROGRAMS) + "exit $status"
    text = run_in_guest(env, os.environ.get("KVAPP_GUEST_COMMAND", command))
    expect("the guest's status: 0" in text and "# SKIP" not in text, "every case runs and passes")


run()
