"""The example with other transports and storage, or with a bug: `python3 variants.py CLASS [STATEMENT]`."""

import asyncio
import contextlib
import json
import os
import pickle
import random
import sqlite3
import sys
import time
import uuid
from collections import UserDict
from pathlib import Path

from whitewater_asyncio import State, serve

from raft_check import Check
from udp_raft import Raft


class Variant(Check):
    """Its methods `raft_NAME` replace those of the Raft."""

    async def start(self):
        self.raft = Raft(self.id, self.peers, await self.open_storage(), self.applied)
        for name in dir(self):
            if name.startswith("raft_"):
                setattr(self.raft, name.removeprefix("raft_"), getattr(self, name))
        await self.raft.listen(self.address)

    async def open_storage(self):
        return self.storage

    def message(self, kind, fields):
        return {"type": kind, "sender": self.id, "term": self.raft.term, **fields}


class Streams(Variant):
    """Pickles on lasting connections, numbered to show a hole."""

    async def raft_listen(self, address):
        self.writers = {}
        async with await asyncio.start_server(self.read, *address):
            await asyncio.gather(*map(self.connect, self.peers))

    async def connect(self, peer):
        while True:
            with contextlib.suppress(ConnectionError):
                reader, writer = await asyncio.open_connection(*self.peers[peer])
                self.writers[peer] = writer, iter(range(10**9))
                await reader.read()

    async def read(self, reader, writer):
        for expected in range(10**9):
            message = pickle.loads(await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big")))
            assert message["number"] == expected
            self.raft.receive(message["body"])

    def raft_send(self, peer, kind, **fields):
        if peer in self.writers:
            writer, numbers = self.writers[peer]
            data = pickle.dumps({"number": next(numbers), "body": self.message(kind, fields)})
            writer.write(len(data).to_bytes(4, "big"))
            writer.write(data)


class Connections(Variant):
    """A connection for each request, and replies without a name."""

    timeout = 2

    async def raft_listen(self, address):
        await asyncio.start_server(self.respond, "0.0.0.0", address[1])

    async def respond(self, reader, writer):
        writer.write(json.dumps(self.handle(json.loads(await reader.readline()))).encode())
        writer.close()

    def handle(self, message):
        self.raft.receive(message)
        return self.reply

    def raft_send(self, peer, kind, **fields):
        if kind.endswith("reply"):
            self.reply = {"term": self.raft.term, **fields}
        else:
            asyncio.create_task(self.ask(peer, self.message(kind, fields)))

    async def ask(self, peer, message):
        reply = await asyncio.wait_for(self.exchange(peer, message), self.timeout)
        self.raft.receive({"type": "vote_reply" if "granted" in reply else "append_reply", "sender": peer, **reply})

    async def exchange(self, peer, message):
        reader, writer = await asyncio.open_connection("localhost", self.peers[peer][1])
        with contextlib.closing(writer):
            writer.write(json.dumps(message).encode() + b"\n")
            return json.loads(await reader.read())


class Calls(Connections):
    async def exchange(self, peer, message):
        return await self.call(peer, "handle", message)


class EncodedSends(Variant):
    def raft_send(self, peer, kind, **fields):
        self.send(peer, "raft.datagram_received", json.dumps(self.message(kind, fields)).encode(), None)


class EncodedCalls(Connections):
    async def exchange(self, peer, message):
        return json.loads(await self.call(peer, "handle_text", json.dumps(message)))

    def handle_text(self, message):
        return json.dumps(self.handle(json.loads(message)))


class Opaque(Variant):
    def raft_send(self, peer, kind, **fields):
        self.raft.transport.sendto(json.dumps(self.message(kind, fields)).encode().hex().encode(), self.peers[peer])

    def raft_datagram_received(self, data, _):
        self.raft.receive(json.loads(bytes.fromhex(data.decode())))


class Saved(UserDict):
    def __init__(self, text, save):
        self.data, self.save = json.loads(text), save

    def __setitem__(self, key, value):
        self.data[key] = value
        self.save(json.dumps(self.data))


class Files(Variant):
    async def open_storage(self):
        await asyncio.sleep(0.1)
        os.makedirs("data", exist_ok=True)
        path = Path("data/state")
        return Saved(await asyncio.to_thread(path.read_text) if path.exists() else "{}", self.save)

    def save(self, text):
        Path("new").write_text(text)
        os.replace("new", "data/state")


class MigratesFile(Files):
    """Renames the file of `Files`, and would lose its later writes if that file came back."""

    async def open_storage(self):
        path = Path("state.v2")
        if os.path.exists("data/state"):
            os.replace("data/state", path)
        return Saved(path.read_text() if path.exists() else "{}", path.write_text)


class Sqlite(Variant):
    async def open_storage(self):
        db = sqlite3.connect("raft.db", isolation_level=None)
        db.execute("CREATE TABLE IF NOT EXISTS state AS SELECT '{}' AS text")
        (text,) = db.execute("SELECT text FROM state").fetchone()
        return Saved(text, lambda text: db.execute("UPDATE state SET text = ?", [text]))


class FromZero(Variant):
    """Shows a compacted log with indexes from 0, and reports `last_applied`."""

    def raft_apply(self, command):
        pass

    def raft_send(self, peer, kind, **fields):
        self.send(peer, "deliver", self.message(kind, self.shift(fields, -1)))

    def deliver(self, message):
        self.raft.receive(self.shift(message, 1))

    def shift(self, fields, by):
        return {name: value + by if name.endswith(("index", "commit")) else value for name, value in fields.items()}

    def inspect(self):
        raft, commit = self.raft, self.raft.commit_index - 1
        count = max(0, commit) // 10 * 10
        log = [{"term": term, "data": {"value": command}} for term, command in raft.log[count + 1 :]]
        vote = -1 if raft.voted_for is None else raft.voted_for - 1
        return State(raft.term, raft.role.upper(), vote, log, commit, commit, first_index=0, snapshot_index=count - 1)


class HidesCompacted(Variant):
    """Compacts all that it commits. As with a snapshot, the kit never sees those entries on a node that was behind."""

    def raft_apply(self, command):
        pass

    def inspect(self):
        raft, commit = self.raft, self.raft.commit_index
        return State(raft.term, raft.role, raft.voted_for, raft.log[commit + 1 :], commit, commit, snapshot_index=commit)


class Globals(Check):
    """Uses a global, a `finally` block, and every source of nondeterminism."""

    async def start(self):
        import private

        private.starts.append(self.id)
        await super().start()
        try:
            while private.starts == [self.id]:
                order = [await it for it in asyncio.as_completed([asyncio.sleep(1, n) for n in range(5)])]
                random.randbytes(hash((*order, time.time(), uuid.uuid4(), random.Random().random())) % 50)
            raise AssertionError(private.starts)
        finally:
            asyncio.get_running_loop().call_soon(sys.exit)


class Volatile(Variant):
    async def open_storage(self):
        return {}


class DeclaredVolatile(Volatile):
    pass


class ForgetsTerm(Variant):
    async def open_storage(self):
        self.storage.pop("vote", None)
        return self.storage


class ForgetsLog(Variant):
    async def open_storage(self):
        self.storage.pop("entry 1", None)
        return self.storage


class SwapsTermAndVote(Variant):
    """This and the next two are releases that read their own disks, but not those of `Check`."""

    async def open_storage(self):
        vote, term = self.storage.get("vote", (None, 0))
        self.loaded = term or 0, vote
        return self.storage

    def raft_set_vote(self, term, vote):
        self.raft.term, self.raft.voted_for = term, vote
        self.storage["vote"] = vote, term

    async def raft_listen(self, address):
        self.raft.term, self.raft.voted_for = self.loaded
        await Raft.listen(self.raft, address)


class MovesVote(SwapsTermAndVote):
    async def open_storage(self):
        self.loaded = self.storage.get("vote", [0])[0], self.storage.get("voted_for")
        return self.storage

    def raft_set_vote(self, term, vote):
        Raft.set_vote(self.raft, term, vote)
        self.storage["voted_for"] = vote


class StoresLogLength(Variant):
    def raft_replace_from(self, index, entries):
        Raft.replace_from(self.raft, index, entries)
        self.storage["length"] = len(self.raft.log)

    async def raft_listen(self, address):
        del self.raft.log[self.storage.get("length", 1) :]
        await Raft.listen(self.raft, address)


class SavesAfterSending(Variant):
    def raft_set_vote(self, *vote):
        self.raft.term, self.raft.voted_for = vote
        self.raft.loop.call_soon(self.storage.update, {"vote": vote})


class VotesForStaleLog(Variant):
    def raft_on_request_vote(self, sender, term, **_):
        Raft.on_request_vote(self.raft, sender, term, 0, term)


class SendsAfterSaving(Variant):
    """Like etcd's Ready loop, it takes a copy of the state and the messages, saves on a thread, and then sends."""

    async def open_storage(self):
        self.outbox, self.sender = [], None
        return json.loads(Path("state").read_text()) if Path("state").exists() else {}

    def raft_send(self, peer, kind, **fields):
        self.outbox.append((json.dumps(self.message(kind, fields)).encode(), self.peers[peer]))
        self.sender = self.sender or asyncio.create_task(self.save_and_send())

    async def save_and_send(self):
        while self.outbox:
            batch, self.outbox = self.outbox, []
            await self.save(json.dumps(self.raft.storage))
            for datagram in batch:
                self.raft.transport.sendto(*datagram)
        self.sender = None

    async def save(self, text):
        await asyncio.to_thread(Path("state").write_text, text)


class SavesInSeveralCalls(SendsAfterSaving):
    async def save(self, text):
        await asyncio.to_thread(Path("new").write_text, text)
        await asyncio.to_thread(os.replace, "new", "state")


class SavesBeforeChanging(Variant):
    """Saves a new term on a thread, and only then adopts it."""

    lock = None

    def raft_datagram_received(self, data, _):
        self.lock = self.lock or asyncio.Lock()
        asyncio.create_task(self.handle(json.loads(data)))

    async def handle(self, message):
        def save():
            if message["term"] > self.raft.term:
                self.storage["vote"] = message["term"], None

        async with self.lock:
            await asyncio.to_thread(save)
            self.raft.receive(message)


class VotesAcrossThread(Variant):
    def raft_on_request_vote(self, **request):
        asyncio.create_task(self.vote(self.raft.voted_for, request))

    async def vote(self, old_vote, request):
        await asyncio.to_thread(int)
        if request["term"] == self.raft.term:
            self.raft.voted_for = old_vote
        Raft.on_request_vote(self.raft, **request)


class StopsAtEof(Streams):
    async def connect(self, peer):
        while True:
            with contextlib.suppress(ConnectionError):
                reader, writer = await asyncio.open_connection(*self.peers[peer])
                self.writers[peer] = writer, iter(range(10**9))
                await reader.readexactly(1)


class TrustsRead(Streams):
    async def read(self, reader, writer):
        # Later releases of Python close the connection of a handler that raises, which would repair it.
        writer.transport.close = lambda: None
        while header := await reader.read(4):
            self.raft.receive(pickle.loads(await reader.read(int.from_bytes(header, "big")))["body"])


class DiesUnnoticed(Check):
    async def start(self):
        await super().start()
        asyncio.get_running_loop().call_soon(lambda: int("two"))


class Unframed(Streams):
    async def read(self, reader, writer):
        while data := await reader.read(1 << 20):
            data += await reader.readexactly(max(0, 4 - len(data)))
            assert len(data) <= 4 + int.from_bytes(data[:4], "big"), "two messages in one read"
            data += await reader.readexactly(max(0, 4 + int.from_bytes(data[:4], "big") - len(data)))
            self.raft.receive(pickle.loads(data[4:])["body"])


class InspectsWrongly(Check):
    def inspect(self):
        return self.raft.state


class Acknowledges(Check):
    def applied(self, command):
        super().applied(command)
        self.raft.loop.call_soon(lambda: self.acknowledged(command))


class AcknowledgesEarly(Check):
    def submit(self, command):
        super().submit(command)
        self.acknowledged(command)


class Impatient(Connections):
    timeout = 0.001


class Deadlocks(Check):
    async def submit(self, command):
        lock = asyncio.Lock()
        async with lock, lock:
            pass


class Swallows(Check):
    async def start(self):
        await super().start()
        with contextlib.suppress(BaseException):
            exec(sys.argv[2])  # noqa: S102


if __name__ == "__main__":
    variant = globals()[sys.argv[1]]
    declarations = {"no_persistence": True, "min_nodes": 3} if variant is DeclaredVolatile else {}
    serve(variant, max_election_timeout=3, **declarations)
