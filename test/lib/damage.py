"""Damages data by flipping bits. Writing a fixed value might leave a random byte unchanged."""

ONE_BIT = 0x10


def flipped(content: bytes, offset: int, mask: int = ONE_BIT) -> bytes:
    return content[:offset] + bytes([content[offset] ^ mask]) + content[offset + 1:]


def flip_in_file(path: str, offset: int, mask: int = ONE_BIT) -> None:
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)
        file.seek(offset)
        file.write(flipped(byte, 0, mask))
