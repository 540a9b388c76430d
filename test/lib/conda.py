"""Programs that Debian lacks. conda, mamba or micromamba installs them from conda-forge."""

import fcntl
import os
import shutil
import subprocess

from tap import Skip

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def install(program: str, directory: str, *packages: str) -> str:
    """Returns the program's path. The packages stay in this directory of the checkout."""
    prefix = os.path.join(ROOT, directory)
    path = os.path.join(prefix, "bin", program)
    with open(__file__, "rb") as lock:  # Two tests may need the same packages.
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(path):
            installer = next(filter(shutil.which, ("conda", "mamba", "micromamba")), None)
            if installer is None:
                raise Skip(f"{program} is missing, and so is conda, which would install it")
            subprocess.run([installer, "create", "--yes", "--quiet", "--prefix", prefix,
                            "--override-channels", "--channel", "conda-forge", *packages],
                           check=True, stdout=subprocess.DEVNULL)
    return path
