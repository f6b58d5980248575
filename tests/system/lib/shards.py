"""Names that fall into a chosen shard."""

import ctypes


def shard_of(text, shards):
    """The shard of a topic, client id or shared group, as proto/base/hash.h has it."""
    library = ctypes.CDLL("libxxhash.so.0")
    library.XXH3_64bits.restype = ctypes.c_uint64
    library.XXH3_64bits.argtypes = [ctypes.c_char_p, ctypes.c_size_t]
    data = text.encode()
    return library.XXH3_64bits(data, len(data)) % shards


def named_for(shard, shards, pattern):
    """The first name of the pattern that the shard owns."""
    return next(name for name in (pattern.format(n) for n in range(10000))
                if shard_of(name, shards) == shard)
