"""Tests a replicated state machine with Whitewater.

    serve(Bank, command=lambda random, bank: {"op": random.choice(["open", "pay"])})

Name the script in whitewater.toml, as `machine = "python3 machine_check.py"`, and run `whitewater test`.
"""

from .consumer import serve_consumer
from .env import Env
from .plain import serve
from .randomness import Random

__all__ = ["Env", "Random", "serve", "serve_consumer"]
