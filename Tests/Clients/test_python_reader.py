"""The reader of HTTP/1.1 in the Python library, without a socket."""

import importlib
import unittest
from unittest import mock

from python_library import tenon

http = importlib.import_module(f"{tenon.__name__}._http.reader")

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: Chunked\r\n\r\n"
SIZED = OK + b"content-LENGTH: 5\r\n\r\nhello"
IN_CHUNKS = CHUNKED + b"2;name=1\r\nhe\r\n003\r\nllo\r\n0\r\nTrailer: 1\r\n\r\n"


def read(*pieces: bytes):
    reader = http.Reader()
    for piece in pieces:
        reader.feed(piece)
    return reader


class Reader(unittest.TestCase):
    def test_an_answer_can_be_cut_anywhere(self) -> None:
        for answer in SIZED, IN_CHUNKS, b"HTTP/1.1 100 Continue\r\n\r\n" + SIZED, SIZED.replace(b"\r", b""):
            cuts = [(answer[:cut], answer[cut:]) for cut in range(1, len(answer))]
            for pieces in *cuts, [bytes([byte]) for byte in answer]:
                reader = read(*pieces)
                self.assertEqual((reader.status, reader.body, reader.leaves_connection_usable), (200, b"hello", True))

    def test_an_answer_that_ends_early_is_refused(self) -> None:
        for answer in SIZED, IN_CHUNKS:
            for cut in range(1, len(answer)):
                self.assertRaises(http.BadAnswer, read, answer[:cut], b"")

    def test_some_answers_end_their_connection(self) -> None:
        for pieces in [
            [SIZED.replace(OK, OK + b"Connection: Close\r\nConnection: upgrade\r\n")],
            [SIZED.replace(b"1.1", b"1.0")],
            [SIZED + b"HTTP"],
            [OK + b"\r\nhel", b"lo", b""],
        ]:
            reader = read(*pieces)
            self.assertEqual((reader.body, reader.is_complete, reader.leaves_connection_usable), (b"hello", True, False))

    def test_an_answer_can_have_no_body(self) -> None:
        for answer in b"HTTP/1.1 204\r\n\r\n", OK + b"Content-Length: 0\r\n\r\n":
            self.assertTrue(read(answer).leaves_connection_usable)

    def test_wrong_bytes_and_bytes_past_a_limit_are_refused_at_once(self) -> None:
        for answer in [
            b"\x15\x03",
            b"HTTP/1.1 2000\r\n\r\n",
            OK + b"Content-Length: -1\r\n\r\n",
            OK + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
            OK + b"Content-Length: %d\r\n\r\n" % (http.BODY_BYTES_MAX + 1),
            OK + b"Transfer-Encoding: gzip, chunked\r\n\r\n",
            OK + b"a" * http.HEAD_BYTES_MAX,
            b"HTTP/1.1 100\r\n\r\n" * (http.HEAD_BYTES_MAX // 10),
            CHUNKED + b"-1\r\n",
            CHUNKED + b"1\r\nab\r\n",
            CHUNKED + b"1\r\na\r\n%x\r\n" % http.BODY_BYTES_MAX,
            CHUNKED + b"1;" + b"a" * http.HEAD_BYTES_MAX,
            CHUNKED + b"0\r\n" + b"a: 1\r\n" * (http.HEAD_BYTES_MAX // 5),
        ]:
            with self.subTest(answer[:70]):
                self.assertRaises(http.BadAnswer, read, answer)

    def test_only_the_unread_bytes_of_a_stream_have_a_limit(self) -> None:
        self.enterContext(mock.patch.multiple(http, BODY_BYTES_MAX=8, HEAD_BYTES_MAX=64))
        reader = read(CHUNKED)
        for _ in range(100):
            reader.feed(b"5\r\nhello\r\n")
            reader.body.clear()
        self.assertRaises(http.BadAnswer, read, OK + b"\r\nhello", b"hello")
