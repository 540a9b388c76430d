"""A terminal with the interactive shell on it, for end-to-end tests."""

import fcntl
import os
import pty
import select
import signal
import subprocess
import termios
import time

from cluster import environment_of

PROMPT = "kvapp> "


def own_terminal():
    """Lets Ctrl-C reach the process, whatever started the tests."""
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    signal.signal(signal.SIGINT, signal.SIG_DFL)


class Terminal:
    """The client on a terminal of its own. Without a cluster, it gets no --cluster option."""

    def __init__(self, env, cluster, home, *words, **environment):
        master, slave = pty.openpty()
        self.master = master
        self.seen = ""
        self.process = subprocess.Popen(
            [env.binary, "client", *(["--cluster", cluster.text] if cluster else []), *words],
            stdin=slave, stdout=slave, stderr=slave,
            env=environment_of(HOME=home, TERM="xterm", **environment),
            close_fds=True, start_new_session=True, preexec_fn=own_terminal)
        os.close(slave)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def type(self, text):
        os.write(self.master, text.encode())

    def wait_for(self, text, timeout=10.0):
        """Reads until the text was printed; gives what came up to there."""
        deadline = time.monotonic() + timeout
        while text not in self.seen:
            left = deadline - time.monotonic()
            if left <= 0:
                raise AssertionError("the terminal did not show %r but %r" % (text, self.seen))
            if select.select([self.master], [], [], left)[0]:
                try:
                    self.seen += os.read(self.master, 4096).decode("utf-8", "replace")
                except OSError:
                    raise AssertionError("the shell ended; it had shown %r" % self.seen) from None
        before, self.seen = self.seen.split(text, 1)
        return before

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        os.close(self.master)
