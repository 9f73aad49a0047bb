"""The numbering of a Raft's own log."""

import unittest

from whitewater_asyncio.state import History, State, View


class Numbering(unittest.TestCase):
    def test_real_entries_start_after_the_entry_of_term_0(self):
        for first in (0, 1):
            view = View(1, History(), 0, [])
            log = [{"index": first + term, "term": term} for term in range(3)]
            view.update(State(2, "follower", None, log, commit_index=first + 1))
            self.assertEqual(([entry.term for entry in view.log], view.commit_index), ([1, 2], 1))

    def test_entry_may_be_a_frozendict(self) -> None:
        view = View(1, History(), 0, [])
        log = [frozendict(index=1, term=0), frozendict(index=2, term=4, command=view.history.new_token("c1#1"))]
        view.update(State(4, "follower", None, log, commit_index=2))
        self.assertEqual(([entry[:2] for entry in view.log], view.commit_index), ([(4, "c1#1")], 1))
