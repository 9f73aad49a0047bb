"""What messages mean to the checks.

A description claims no more than the node's own state confirms, so that an unusual field cannot cause a false
failure. The checks of logs, commits and replies do not depend on it.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache

from .decoding import Fields
from .state import View


class Packet:
    """One message on the simulated network. `arrive` is called with the receiver's `Network`, and the packet."""

    is_datagram = False
    losses = 0
    sender_term = 0
    """The term at the end of the step that sent it, whatever the message says."""

    def __init__(self, sender: int, to: int, fields: Fields | None, arrive: Callable[..., None]) -> None:
        self.sender = sender
        self.to = to
        self.fields = fields
        self.arrive = arrive
        self.cause: Packet | None = None
        """The message from the same peer that the sender was handling."""
        self.kind = ""
        self.term = 0
        self.last_index = 0
        """In AppendEntries: the index of the last entry."""
        self.is_promise = False
        """Whether it may rely on the sender's durable state."""
        self.metadata = ""
        """The fields of `send`, in JSON."""
        self.has_arrived = False
        self.is_abandoned = False
        """It is not retransmitted, but a copy in flight still arrives."""


class Describer:
    def __init__(self, view: View) -> None:
        self._view = view
        self.leader: int | None = None
        self._vote_requests: dict[int, int] = {}
        """The term of each peer's latest RequestVote."""
        self._unanswered: dict[int, set[int]] = {}
        """The terms of each peer's RequestVotes that have no reply yet."""
        self._grants: dict[int, int] = {}
        """The term of the last vote that was described, for each peer."""
        self._last_topic: dict[int, str] = {}

    def receive(self, packet: Packet) -> None:
        if packet.kind == "append_entries":
            self.leader = packet.sender
            self._last_topic[packet.sender] = "append"
        elif packet.kind == "request_vote":
            self._vote_requests[packet.sender] = packet.term
            self._unanswered.setdefault(packet.sender, set()).add(packet.term)
            self._view.last_candidate[packet.term] = packet.sender
            self._last_topic[packet.sender] = "vote"

    def describe(self, packet: Packet) -> str:
        """Returns the fields of `send`. A retransmission acknowledges nothing, because the log may have changed."""
        if packet.metadata:
            return packet.metadata
        fields = packet.fields or {"name": ""}
        topic, is_request, flag, custom_kind = _classify(fields["name"], *fields)
        packet.fields = None
        if topic != "pre" and not fields.get("pre_vote"):
            if is_request and self._describe_request(packet, topic, fields):
                return packet.metadata
            if reply := self._describe_reply(packet, topic, fields.get(flag), fields):
                return reply
        packet.is_promise = True
        packet.metadata = f'"kind":"{custom_kind}"'
        return packet.metadata

    def _describe_request(self, packet: Packet, topic: str, fields: Fields) -> bool:
        view, term, details = self._view, fields["term"], ""
        if topic == "append" and term in view.terms_led:
            packet.kind = "append_entries"
            if "prev_index" in fields:
                index, count = fields["prev_index"] + view.shift, len(fields.get("entries", ()))
                details = f',"prev_log_index":{max(0, index)},"entries":{count}'
                if position := self._position(index, fields.get("prev_term")):
                    details += position
                    packet.last_index = index + count
            if "commit_index" in fields and 0 <= fields["commit_index"] + view.shift <= view.commit_index:
                details += f',"commit_index":{fields["commit_index"] + view.shift}'
        elif topic == "vote" and term in view.terms_campaigned:
            packet.kind = "request_vote"
            if fields.get("last_index") == len(view.log) - view.shift:
                details = self._position(len(view.log), fields.get("last_term"))
        else:
            return False
        packet.term = term
        packet.is_promise = True
        packet.metadata = f'"kind":"{packet.kind}","term":{term}{details}'
        return True

    def _position(self, index: int, term: int | None) -> str:
        log = self._view.log
        if index == 0 or (0 < index <= len(log) and log[index - 1].term == term):
            return f',"log_position":[{index},{term if index else 0}]'
        return ""

    def _describe_reply(self, packet: Packet, topic: str, granted: bool | None, fields: Fields) -> str:
        view, peer, cause = self._view, packet.to, packet.cause
        asked = cause.kind if cause else ""
        is_current = cause is not None and cause.term == view.term
        if not topic and (asked or (cause is None and "term" in fields)):
            topic = _topic(asked) or self._last_topic.get(peer, "")
        voted, acknowledged = view.last_vote_for.get(peer), ""
        unanswered, own_term = self._unanswered.get(peer, set()), fields.get("term", view.term)
        # A reply that has waited for the disk may be for a term that the node has left, even within this step.
        if topic == "vote" and granted is not None and own_term < view.term and own_term in unanswered:
            kind, term = "request_vote_reply", own_term
            if granted:
                self._grants[peer] = own_term
        # A grant that went undescribed would make its leader seem to lack a quorum, so the state decides.
        elif voted and voted != self._grants.get(peer) and peer in self._vote_requests and granted is not False:
            kind, term, granted = "request_vote_reply", voted, True
            self._grants[peer] = voted
        elif granted is None:
            return ""
        elif topic == "vote" and peer in self._vote_requests:
            # A reply to a PreVote can look the same.
            if granted and view.vote != peer and not (asked == "request_vote" and is_current and "granted" in fields):
                return ""
            kind, term = "request_vote_reply", view.term
        elif topic == "append":
            kind, term = "append_entries_reply", cause.term if cause and asked and granted else view.term
            if 0 <= fields.get("term", term) < term:
                term = fields["term"]
            if granted and cause and is_current and asked == "append_entries" and cause.last_index <= len(view.log):
                acknowledged = f',"acknowledged":{cause.last_index}'
        else:
            return ""
        if kind == "request_vote_reply":
            self._unanswered[peer] = {other for other in unanswered if other > term}
        packet.is_promise = granted
        packet.metadata = f'"kind":"{kind}","term":{term},"granted":{"true" if granted else "false"}'
        return packet.metadata + acknowledged


def _topic(name: str) -> str:
    topics = {"pre": "pre(request)?(vote|elect)", "other": "snap|client", "vote": "vote", "append": "append|heartbeat"}
    return next((topic for topic, pattern in topics.items() if re.search(pattern, name)), "")


@lru_cache(maxsize=1024)
def _classify(name: str, *meanings: str) -> tuple[str, bool, str, str]:
    """Returns the RPC, whether this may be its request, the field with a reply's verdict, and a custom kind."""
    name = "".join(word[0].upper() + word[1:] for word in re.findall("[A-Za-z]+", name))
    topic, has = _topic(name.lower()), set(meanings)
    if not topic:
        is_append = bool(has & {"entries", "prev_index"})
        is_vote = "granted" in has or ("last_term" in has and "success" not in has)
        # One class for all messages has the fields of both.
        topic = "other" if is_append and is_vote else "append" if is_append else "vote" if is_vote else ""
    is_reply = re.search("reply|resp|result|ack$", name.lower()) or (
        has & {"granted", "success"} and not has & {"entries", "last_term"}
    )
    flag = "granted" if "granted" in has and (topic == "vote" or "success" not in has) else "success"
    # Without the prefix, a name such as PreVote would enable checks of rules that the Raft has not declared.
    return topic, "term" in has and not is_reply, flag, f"App{name or 'Data'}"[:32]
