"""The folders that an engine mounts, with the owners that they would have there."""
import dataclasses
import pathlib
import secrets
import shutil

from .archive import Image

# The user and the group of a container.
User = tuple[int, int]


@dataclasses.dataclass(frozen=True)
class Ownership:
    """The owner, the group and the mode of a file."""

    uid: int
    gid: int
    mode: int

    def granted(self, user: User) -> int:
        """Returns a mode that gives the file's real owner the permissions which `user` would have."""
        shift = 6 if self.uid == user[0] else 3 if self.gid == user[1] else 0
        return (self.mode >> shift & 0o7) << 6


OF_ROOT = Ownership(0, 0, 0o755)
# The person who runs compose, and owns the files of the project.
HOST_USER = (501, 20)


class Volumes:
    """A file without a recorded owner belongs to whichever user runs the container."""

    def __init__(self, image: Image, folder: pathlib.Path) -> None:
        self._image, self._folder = image, folder
        self._owners: dict[pathlib.Path, Ownership] = {}

    def named(self, name: str, path: str) -> pathlib.Path:
        """Returns a volume. A new one takes the content, owner and mode of the image's folder at `path`, or else is root's."""
        volume = self._folder / name / "_data"
        if not volume.exists():
            self.bound(volume)
            for entry in self._image.entries:
                if (inside := pathlib.PurePath("/", entry.name)).is_relative_to(path):
                    copy = volume / inside.relative_to(path)
                    if entry.issym():
                        copy.symlink_to(entry.linkname)
                        continue
                    if entry.isdir():
                        copy.mkdir(exist_ok=True)
                    else:
                        shutil.copyfile(self._image.files / entry.name, copy)
                    self._owners[copy] = Ownership(entry.uid, entry.gid, entry.mode)
        return volume

    def anonymous(self, path: str) -> pathlib.Path:
        return self.named(secrets.token_hex(32), path)

    def bound(self, source: pathlib.Path) -> pathlib.Path:
        """Returns the source of a bind mount. A missing one becomes a folder of root."""
        if not source.exists():
            source.mkdir(parents=True)
            self._owners[source] = OF_ROOT
        return source

    def give_to_host_user(self, folder: pathlib.Path) -> None:
        self._owners |= {path: Ownership(*HOST_USER, path.stat().st_mode) for path in folder.rglob("*")}

    def admit(self, user: User, source: pathlib.Path) -> None:
        """Sets the permissions below a source for the next container."""
        for path, ownership in self._owners.items():
            if path.is_relative_to(source):
                path.chmod(ownership.granted(user))

    def release(self) -> None:
        """Lets the user of the lane remove the files."""
        for path in self._owners:
            path.chmod(0o700)
