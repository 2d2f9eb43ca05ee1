"""Keys, names and paths can neither control the terminal of a gateway's operator, nor forge a line on it."""

import contextlib
import os
import pty
import subprocess
import unicodedata

from servers import GATEWAY, ClusterTest, Etcd, Gateway
from test_operators import etcdctl

HOSTILE = "x\x1b[2K\r\x7f\x9b\u202e\nFORGED"


class Terminal(ClusterTest):
    def check(self, *words: object, showing: str = "FORGED") -> None:
        """Runs a command on a pseudo-terminal, which must show the text, and nothing harmful."""
        screen, line = pty.openpty()
        with subprocess.Popen([GATEWAY, *map(str, words)], env=self.environment,
                              stdin=subprocess.DEVNULL, stdout=line, stderr=line):
            os.close(line)
            output = b""
            # The end of the command is an error for its terminal.
            with open(screen, "rb", buffering=0) as pieces, contextlib.suppress(OSError):
                while piece := pieces.read(4096):
                    output += piece
        shown = output.decode().replace("\r\n", "\n")
        with self.subTest(words=words):
            self.assertIn(showing, shown)
            self.assertNotIn("\nFORGED", shown)
            self.assertLessEqual({c for c in shown if unicodedata.category(c) in ("Cc", "Cf")}, {"\n"})

    def test_each_command_escapes_the_text_of_users(self) -> None:
        etcd, path = Etcd(self).ready(), self.folder / HOSTILE
        etcd.call("kv/put", key=HOSTILE.encode(), value=b"balance 100")
        source = "--etcd", etcd.url
        self.check("migrate", "copy", *source, showing="revision 2")
        etcd.process.terminate()
        etcd.process.wait()
        file, = self.folder.glob("etcd-*/member/snap/db")
        file.write_bytes(file.read_bytes().replace(b"balance 100", b"balance 900"))
        etcd.start()
        etcd.ready()
        self.check("migrate", "compare", *source)
        self.check("migrate", "compare", *source, "--json")
        self.check("migrate", "cut-over", *source, "--quiet", "1s")
        self.check("migrate", "roll-back", *source, "--keyspace", HOSTILE)
        self.check("migrate", "status", "--keyspace", HOSTILE)

        self.check("snapshot", "status", path)
        self.check("snapshot", "restore", path)
        etcdctl(Gateway(self, "--plaintext", "--keyspace", "saved").ready().url, "snapshot", "save", path)
        self.check("snapshot", "status", path, showing="intact")
        self.check("snapshot", "restore", path, "--keyspace", HOSTILE)
        self.check("snapshot", "restore", path, "--keyspace", "restored", showing="restored into")

        serve = "serve", "--listen", "127.0.0.1:0"
        self.check(*serve, "--history", HOSTILE)
        self.check(*serve, "--anonymous", HOSTILE)
        self.check(*serve, "--cert-file", path, "--key-file", path)
