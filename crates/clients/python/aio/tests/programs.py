"""Small programs for the real loop (`programs.py real`) and for the kit (`programs.py kit FILE`).

Each prints its outcome as a line of JSON. A second process or node, the peer, reports every read of its connections.
"""

import asyncio
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HOST = "127.0.0.1"
PROGRAMS = []


def program(function):
    PROGRAMS.append(function)
    return function


async def report_reads(reader, writer):
    while data := await reader.read(1 << 16):
        if data == b"exit" and sys.argv[1] == "peer":
            os._exit(0)
        writer.write(b"%d\n" % len(data))
    writer.close()


async def local_server(handler=report_reads, **options):
    server = await asyncio.start_server(handler, HOST, 0, **options)
    return server, server.sockets[0].getsockname()


class Events(asyncio.DatagramProtocol):
    def __init__(self):
        self.seen = asyncio.Queue()

    def datagram_received(self, data, addr):
        self.seen.put_nowait(len(data))

    def error_received(self, exc):
        self.seen.put_nowait(type(exc).__name__)

    def connection_lost(self, exc):
        self.seen.put_nowait(f"lost: {type(exc).__name__}")


async def datagram_endpoint(**options):
    loop = asyncio.get_running_loop()
    transport, events = await loop.create_datagram_endpoint(Events, local_addr=(HOST, 0), **options)
    return transport, events.seen, transport.get_extra_info("sockname")


@program
async def wait_for_a_coroutine(_):
    return len((await asyncio.wait([asyncio.sleep(0)]))[0])


@program
async def wait_for_a_lone_future(_):
    await asyncio.wait(asyncio.ensure_future(asyncio.sleep(0)))


@program
async def own_exception_handler(_):
    loop = asyncio.get_running_loop()
    error = loop.create_future()
    loop.set_exception_handler(lambda _, context: error.set_result(type(context["exception"]).__name__))
    loop.call_soon(divmod, 1, 0)
    try:
        return await error
    finally:
        loop.set_exception_handler(None)


@program
async def abandoned_generator(_):
    closed = asyncio.Event()

    async def numbers():
        try:
            yield 1
        finally:
            await asyncio.sleep(0)
            closed.set()

    async for _ in numbers():
        break
    return await closed.wait()


@program
async def own_task_factory(_):
    return asyncio.get_running_loop().set_task_factory(None)


@program
async def task_from_a_thread(_):
    await asyncio.to_thread(asyncio.current_task)


@program
async def sqlite_on_another_thread(_):
    await asyncio.to_thread(sqlite3.connect("database").commit)


@program
async def thread_against_timer(_):
    await asyncio.sleep(0.05)  # The kit is never late in the step of an earlier program's write.
    thread, timer = (asyncio.ensure_future(it) for it in (asyncio.to_thread(int), asyncio.sleep(0.001)))
    done, _ = await asyncio.wait([thread, timer], return_when=asyncio.FIRST_COMPLETED)
    return thread in done


@program
async def one_worker_keeps_the_order(_):
    loop, executor, order = asyncio.get_running_loop(), ThreadPoolExecutor(1), []
    calls = [loop.run_in_executor(executor, time.sleep, seconds) for seconds in (0.02, 0, 0)]
    for number, call in enumerate(calls):
        call.add_done_callback(lambda _, number=number: order.append(number))
    await asyncio.gather(*calls)
    return order


@program
async def one_worker_keeps_the_order_after_a_cancellation(_):
    loop, executor, order = asyncio.get_running_loop(), ThreadPoolExecutor(1), []
    first, second, third = (loop.run_in_executor(executor, time.sleep, seconds) for seconds in (0.05, 0, 0))
    for number, call in enumerate((first, third)):
        call.add_done_callback(lambda _, number=number: order.append(number))
    second.cancel()
    await asyncio.gather(first, third)
    return order


def let_threads_start():
    """Blocks the loop for as long as a real thread may need on a busy machine. In the kit, no call runs meanwhile."""
    time.sleep(0.05)


async def cancel_and_wait(executor, seconds):
    """Returns which of two calls have run, if the second is cancelled while it runs or is queued."""
    loop, done = asyncio.get_running_loop(), []

    def work(name):
        done.append(name)
        time.sleep(seconds)

    first, second = (loop.run_in_executor(executor, work, name) for name in "ab")
    let_threads_start()
    await asyncio.sleep(0.001)
    second.cancel()
    await first
    await asyncio.sleep(0.02)
    return sorted(done)


@program
async def cancelled_call_runs_if_it_has_a_thread(_):
    return await cancel_and_wait(ThreadPoolExecutor(2), 0.01)


@program
async def cancelled_call_is_dropped_from_the_queue(_):
    executor = ThreadPoolExecutor(2)
    busy = asyncio.get_running_loop().run_in_executor(executor, time.sleep, 0.5)
    return await cancel_and_wait(executor, 0.5), await busy


@program
async def cancelled_save_lands_after_a_later_one(_):
    writes = []

    def save(version, seconds):
        time.sleep(seconds)
        writes.append(version)

    await asyncio.sleep(0.08)  # The kit rests after it has delayed a call.
    old = asyncio.create_task(asyncio.to_thread(save, "old", 0.1))
    await asyncio.sleep(0)
    let_threads_start()
    await asyncio.sleep(0.001)
    old.cancel()
    await asyncio.to_thread(save, "new", 0)
    await asyncio.sleep(0.3)
    return writes


@program
async def concurrent_calls_get_their_own_threads(_):
    loop, executor = asyncio.get_running_loop(), ThreadPoolExecutor(2)
    database = await loop.run_in_executor(executor, sqlite3.connect, ":memory:")

    def use():
        time.sleep(0.2)
        database.commit()

    results = await asyncio.gather(*(loop.run_in_executor(executor, use) for _ in "ab"), return_exceptions=True)
    return sorted(type(result).__name__ for result in results)


@program
async def executors_share_no_thread(_):
    loop, a, b = asyncio.get_running_loop(), ThreadPoolExecutor(1), ThreadPoolExecutor(1)
    first, again, other = [await loop.run_in_executor(executor, threading.get_ident) for executor in (a, a, b)]
    return first == again, first == other


@program
async def shutdown_waits_for_the_calls(_):
    loop, done = asyncio.get_running_loop(), []
    with ThreadPoolExecutor(1) as executor:
        calls = [loop.run_in_executor(executor, done.append, number) for number in range(3)]
    return list(done), await asyncio.gather(*calls), done


@program
async def shutdown_cancels_only_queued_calls(_):
    loop, executor = asyncio.get_running_loop(), ThreadPoolExecutor(1)
    calls = [loop.run_in_executor(executor, time.sleep, 0.5) for _ in "ab"]
    await asyncio.sleep(0.05)
    await asyncio.to_thread(executor.shutdown, cancel_futures=True)
    await asyncio.wait(calls)
    return [call.cancelled() for call in calls]


@program
async def each_executor_has_its_own_initialized_thread(_):
    loop, local = asyncio.get_running_loop(), threading.local()
    a, b = (ThreadPoolExecutor(1, initializer=setattr, initargs=(local, "name", name)) for name in "ab")
    return [await loop.run_in_executor(executor, getattr, local, "name", None) for executor in (a, b, a, None)]


@program
async def failed_initializer_breaks_the_executor(_):
    # A real executor that has been collected fails no call, so this one needs a name.
    executor = ThreadPoolExecutor(1, initializer=int, initargs=("a",))
    await asyncio.get_running_loop().run_in_executor(executor, int)


@program
async def later_file_is_newer(_):
    for name in "ab":
        Path(name).write_text(name)
        await asyncio.sleep(0.05)
    return os.path.getmtime("b") > os.path.getmtime("a")


@program
async def server_that_has_not_started(_):
    _, address = await local_server(start_serving=False)
    await asyncio.open_connection(*address)


@program
async def closed_server_ends_serve_forever(_):
    server, _ = await local_server()
    asyncio.get_running_loop().call_later(0.01, server.close)
    return repr(await asyncio.gather(server.serve_forever(), return_exceptions=True))


@program
async def unknown_option(peer):
    await asyncio.open_connection(*peer, retries=3)


@program
async def text_on_a_stream(peer):
    (await asyncio.open_connection(*peer))[1].write("text")


@program
async def buffered_protocol(peer):
    line = asyncio.get_running_loop().create_future()

    class Reader(asyncio.BufferedProtocol):
        def get_buffer(self, sizehint):
            return bytearray(1)

        def buffer_updated(self, nbytes):
            if not line.done():
                line.set_result(nbytes)

    transport, _ = await asyncio.get_running_loop().create_connection(Reader, *peer)
    transport.write(b"x")
    return await line


@program
async def protocol_that_is_false(peer):
    received = asyncio.get_running_loop().create_future()

    # So is aiohttp's, while its queue of responses is empty.
    class Empty(asyncio.Protocol):
        def __len__(self):
            return 0

        def data_received(self, data):
            if not received.done():
                received.set_result(bool(data))

    transport, _ = await asyncio.get_running_loop().create_connection(Empty, *peer)
    transport.write(b"x")
    return await asyncio.wait_for(received, 1)


@program
async def datagram_to_a_list(_):
    (transport, events, _), (_, _, address) = await datagram_endpoint(), await datagram_endpoint()
    transport.sendto(b"x", list(address))
    return await events.get()


@program
async def datagram_to_a_closed_port(_):
    closed, events, address = await datagram_endpoint()
    closed.close()
    await events.get()
    transport, events, _ = await datagram_endpoint(remote_addr=address)
    transport.sendto(b"x")
    return await events.get()


@program
async def messages_merge(peer):
    reader, writer = await asyncio.open_connection(*peer)
    message = json.dumps({"type": "ping"}).encode()
    for _ in range(2):
        writer.write(message)
    writer.write_eof()
    return max(map(int, (await reader.read()).split())) > len(message)


@program
async def peer_exits(peer):
    """The last program. In the kit, the scenario kills the peer."""
    reader, writer = await asyncio.open_connection(*peer)
    writer.write(b"exit")
    try:
        await reader.read()
        end = "EOF"
    except ConnectionError as error:
        end = type(error).__name__
    await asyncio.sleep(0.1)
    try:
        await asyncio.open_connection(*peer)
    except OSError as error:
        return end, type(error).__name__
    return end, "connected"


async def run_programs(peer, output, after_each=lambda: None):
    for function in PROGRAMS:
        try:
            outcome = repr(await asyncio.wait_for(function(peer), 60))
        except Exception as error:  # noqa: BLE001
            outcome = type(error).__name__
        after_each()
        print(json.dumps([function.__name__, outcome]), file=output, flush=True)


async def run_peer():
    server, address = await local_server()
    print(address[1], flush=True)
    await asyncio.wait_for(server.serve_forever(), 120)


def run_on_real_loop():
    with subprocess.Popen([sys.executable, __file__, "peer"], stdout=subprocess.PIPE) as peer:
        try:
            with tempfile.TemporaryDirectory() as folder:
                os.chdir(folder)
                asyncio.run(run_programs((HOST, int(peer.stdout.readline())), sys.stdout))
        finally:
            peer.kill()


def run_in_kit(output):
    from whitewater_asyncio import Adapter, State, serve

    class Programs(Adapter):
        async def start(self):
            loop = asyncio.get_running_loop()
            await asyncio.start_server(report_reads, *self.address)
            if self.id == 1:
                # A refusal would end the run.
                await run_programs(self.peers[2], output, lambda: setattr(loop, "failure", None))

        def submit(self, command):
            return False

        def inspect(self):
            return State(0, "follower", None, [], 0)

    serve(Programs, max_election_timeout=0.3)


if __name__ == "__main__":
    if sys.argv[1] == "peer":
        asyncio.run(run_peer())
    elif sys.argv[1] == "real":
        run_on_real_loop()
    else:
        with open(sys.argv[2], "a") as file:
            run_in_kit(file)
