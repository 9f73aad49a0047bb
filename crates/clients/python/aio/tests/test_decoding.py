"""Messages behind the headers that Rafts put before them, and in each kind of container."""

import pickle
import unittest

from whitewater_asyncio.decoding import decode, extract_call


class Headers(unittest.TestCase):
    def test_pickle_follows_a_length_in_bytes_or_padded_digits(self):
        body = pickle.dumps({"type": "vote", "term": 3})
        for header in (b"", len(body).to_bytes(4, "big"), b"%-10d" % len(body), b"%020d" % len(body)):
            with self.subTest(header):
                self.assertEqual(decode(header + body), {"name": "vote", "term": 3})


class Containers(unittest.TestCase):
    def test_frozendict_reads_like_a_dict(self) -> None:
        for kind in (dict, frozendict):
            with self.subTest(kind):
                message = kind(type="vote", body=kind(term=3))
                self.assertEqual(decode(pickle.dumps(message)), {"name": "vote", "term": 3})
                self.assertEqual(extract_call([kind(vote=kind(term=3))], "on_"), {"name": "on_vote", "term": 3})
