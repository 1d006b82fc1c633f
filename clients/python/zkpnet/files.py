"""Reads users' files, however their editor saved them."""

from __future__ import annotations

import codecs
import io
import os
import ssl
from pathlib import Path
from typing import BinaryIO

File = str | os.PathLike[str] | bytes | bytearray | memoryview
"""The path of a file, or its content."""

_WIDE_MARKS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
_MARKS = (codecs.BOM_UTF8, *_WIDE_MARKS)


def open_file(file: File) -> BinaryIO:
    """Opens a path or a content for reading."""
    if isinstance(file, bytes | bytearray | memoryview):
        return io.BytesIO(file)
    return Path(file).open("rb")


def read_text(file: File) -> str:
    """Reads UTF-8, or UTF-16 with a byte order mark. The mark is not part of the text."""
    with open_file(file) as opened:
        content = opened.read()
    encoding = "utf-16" if content.startswith(_WIDE_MARKS) else "utf-8-sig"
    return content.decode(encoding, errors="replace")


def tls_context(ca_file: str | None) -> ssl.SSLContext:
    """Trusts the authorities in a PEM file, or else those of the system."""
    if ca_file and Path(ca_file).read_bytes().startswith(_MARKS):
        # OpenSSL does not read such files. Only comments can have characters outside of ASCII.
        certificates = read_text(ca_file).encode("ascii", errors="ignore").decode()
        if certificates:
            return ssl.create_default_context(cadata=certificates)
    return ssl.create_default_context(cafile=ca_file)
