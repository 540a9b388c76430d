"""
Counts how often each command, and each of its options, succeeds with a result that is not empty, so
that one sees what random requests reach.
"""

import collections

import resp

OPTIONS = {word.encode() for word in (
    "EX PX EXAT PXAT NX XX GT LT GET KEEPTTL PERSIST REPLACE MATCH COUNT TYPE WITHVALUES "
    "LIMIT LEFT RIGHT BEFORE AFTER RANK MAXLEN CH INCR BYSCORE BYLEX REV "
    "WITHSCORES WEIGHTS AGGREGATE MIN MAX "
    "ASC DESC ALPHA STORE BY").split()}
EMPTY = (b":0\r\n", b"$-1\r\n", b"*-1\r\n", b"_\r\n", b"*0\r\n", b"~0\r\n", b"%0\r\n",
         b"$0\r\n\r\n")


class Successes:
    """The counts, for commands and for pairs of a command and an option."""

    def __init__(self):
        self.sent, self.counts = collections.Counter(), collections.Counter()

    def add(self, words, reply, queue=None):
        """`queue`: the requests of the transaction that this EXEC executes."""
        name = words[0].lower()
        if name == b"exec" and queue and reply[:1] == b"*":
            for one, its_reply in zip(queue, resp.elements(reply)):
                self.add(one, its_reply)
        if name in (b"eval", b"hello") or reply == b"+QUEUED\r\n":
            return
        names = [(name,)] + [(name, option) for option in
                             sorted({word.upper() for word in words[2:]} & OPTIONS)]
        self.sent.update(names)
        if reply[:1] not in (b"-", b"!") and reply not in EMPTY:
            self.counts.update(names)

    def __str__(self):
        return "\n".join("%7d of %7d  %s" % (self.counts[name], self.sent[name],
                                             b" ".join(name).decode("latin-1"))
                         for name in sorted(self.sent) if self.sent[name] > 9)
