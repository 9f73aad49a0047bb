"""What a node's folder holds after its restarts."""

import shutil
import tempfile
import unittest
from pathlib import Path

from whitewater_asyncio.disk import Disk


class Restarts(unittest.TestCase):
    def test_what_the_first_step_deletes_stays_deleted(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            disk = Disk(folder, [])
            disk.uses_files = True
            Path(folder, "old").mkdir()
            for name in ("kept", "lock", "old/segment"):
                Path(folder, name).write_text(name)
            self.assertTrue(disk.has_changes())
            disk.save(as_new_version=True)

            disk = Disk(folder, disk.versions)
            Path(folder, "lock").unlink()
            shutil.rmtree(Path(folder, "old"))
            self.assertTrue(disk.has_changes())
            disk.save(as_new_version=True)

            Disk(folder, disk.versions)
            self.assertEqual(list(Path(folder).rglob("*")), [Path(folder, "kept")])
