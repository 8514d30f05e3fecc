# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += base/libbase.a
base_libbase_a_SOURCES = \
	base/array_time.c base/array_time.h \
	base/clock.c base/clock.h \
	base/conf.c base/conf.h \
	base/crc32c.c base/crc32c.h \
	base/repair_xattr.h base/scrub_notes.h base/span.h base/sums.c base/sums.h \
	base/doubt_note.c base/doubt_note.h \
	base/debug_stop.c base/debug_stop.h \
	base/deferred.c base/deferred.h \
	base/encoding.c base/encoding.h \
	base/err.c base/err.h \
	base/file.c base/file.h \
	base/file_use.c base/file_use.h \
	base/helper.c base/helper.h base/stall.h \
	base/log.c base/log.h base/log_queue.h \
	base/json_member.c base/json_member.h \
	base/loop.c base/loop.h \
	base/mirror.c base/mirror.h \
	base/mutate.h \
	base/process.c base/process.h \
	base/quantity.c base/quantity.h \
	base/read_batch.h \
	base/changes.c base/changes.h \
	base/redact.c base/redact.h \
	base/room.c base/room.h \
	base/release.h \
	base/rpc.c base/rpc.h base/rpc_private.h \
	base/rpc_client.c \
	base/rpc_local.c \
	base/rpc_message.c base/rpc_message.h \
	base/maximums.h \
	base/memory_share.h \
	base/rpc_parts.c base/rpc_parts.h \
	base/rpc_server.c \
	base/rpc_socket.c \
	base/rpc_verbs.c \
	base/op.c base/op.h base/op_serve.c base/op_serve.h \
	base/volume_ref.c base/volume_ref.h \
	base/runner.c base/runner.h \
	base/scope.h \
	base/credentials.c base/credentials.h base/credentials_mirror.c \
	base/secret_file.c base/secret_file.h \
	base/siphash.c base/siphash.h \
	base/subject.c base/subject.h \
	base/sequence.c base/sequence.h \
	base/suggest.c base/suggest.h \
	base/table.c base/table.h \
	base/sysfs.c base/sysfs.h \
	base/tick.c base/tick.h \
	base/text.c base/text.h \
	base/time_limit.c base/time_limit.h \
	base/thread.h \
	base/url_text.c base/url_text.h \
	base/volume_name.c base/volume_name.h \
	base/wire.c base/wire.h \
	base/worker.c base/worker.h \
	base/writer.c base/writer.h
