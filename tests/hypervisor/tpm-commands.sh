# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2034 # for the tests that source this file
# TPM 2.0 commands in hexadecimal: tag, length, command code, handles, authorization, parameters.
tpm_password='00000009 40000009 0000 00 0000'
tpm_startup='8001 0000000c 00000144 0000'
tpm_shutdown_clear='8001 0000000c 00000145 0000'
tpm_shutdown_state='8001 0000000c 00000145 0001'
# CreatePrimary: an HMAC key, derived from the TPM's secret seed.  After a start its handle is
# 80000000.
tpm_create_key="8002 00000039 00000131 40000001 $tpm_password 0004 0000 0000"
tpm_create_key+=' 0010 0008 000b 00040472 0000 0005 000b 0000 0000 00000000'
# EvictControl: stores that key as 81000001.
tpm_keep_key="8002 00000023 00000120 40000001 80000000 $tpm_password 81000001"
# HMAC: the reply is the same only for the same key.
tpm_use_key="8002 00000023 00000155 81000001 $tpm_password 0004 01020304 000b"
