"""Messages behind the headers that Rafts put before them."""

import pickle
import unittest

from whitewater_asyncio.decoding import decode


class Headers(unittest.TestCase):
    def test_pickle_follows_a_length_in_bytes_or_padded_digits(self):
        body = pickle.dumps({"type": "vote", "term": 3})
        for header in (b"", len(body).to_bytes(4, "big"), b"%-10d" % len(body), b"%020d" % len(body)):
            with self.subTest(header):
                self.assertEqual(decode(header + body), {"name": "vote", "term": 3})
