# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with the rig
# An OpenID provider that sends any claims and refuses UserInfo, and users with an authenticator.
source "$srcdir/tests/access/common.sh"
source "$srcdir/lab/directory.sh"
need python3 openssl oathtool
issuer=https://127.0.0.1:9443 provider=$dir/provider

base64url() { basenc --base64url -w 0 | tr -d =; }

# start_provider [SSO-OPTION...]
start_provider() {
    check directory_certificate "$provider" 127.0.0.1
    openssl genrsa -out "$provider/signer" 2048
    openssl rsa -in "$provider/signer" -noout -modulus | cut -d = -f 2 | basenc -d --base16 |
        base64url | jq -R '{keys: [{kty: "RSA", kid: "1", e: "AQAB", n: .}]}' >"$provider/keys"
    jq -R '{issuer: ., authorization_endpoint: "\(.)/authorize", token_endpoint: "\(.)/token",
        jwks_uri: "\(.)/keys", userinfo_endpoint: "\(.)/userinfo"}' <<<"$issuer" \
        >"$provider/openid-configuration"
    python3 "$srcdir/tests/access/provider.py" "$provider" 2>"$provider/log" &
    running["provider"]=$!
    wait_until set_provider "$@"
}
set_provider() {
    a sso set "$issuer" botella --secret-file "$(secret_file client MARKER-client)" \
        --ca "$provider/ca.pem" "$@"
}

# ask CALL ARGS: prints the result, or fails with the error.
ask() {
    jq -nc --arg call "$1" --argjson args "$2" '{id: 1, $call, $args}' | send |
        jq -c '.result // (.error.message | halt_error(1))'
}

# sign_on CLAIMS: a jq object.  It prints the session.
sign_on() {
    local back='{"redirect_uri": "https://127.0.0.1:8443/"}' begun text
    begun=$(ask session.sso_begin "$back" |
        jq '{ticket} + ([.url | capture("[?&](?<key>[a-z]+)=(?<value>[^&]*)"; "g")]
            | from_entries)') || return
    text=$(base64url <<<'{"alg": "RS256", "kid": "1"}').$(jq -c "{nonce, iss: \"$issuer\",
        aud: \"botella\", iat: (now | floor), exp: (now + 600 | floor)} + $1" <<<"$begun" |
        base64url)
    text+=.$(printf %s "$text" | openssl dgst -sha256 -sign "$provider/signer" | base64url)
    jq -R '{token_type: "Bearer", access_token: "x", id_token: .}' <<<"$text" >"$provider/token"
    ask session.sso "$(jq "{ticket, state, code: \"x\"} + $back" <<<"$begun")"
}
# signs_on_as ROLE CLAIMS
signs_on_as() {
    expect 0 "" sign_on "$2"
    result ".role == \"$1\""
}

# enrolled USER [INVITATION]: a PAM account on host a, with the password "secret".
# Sets otp_key and recovery.
enrolled() {
    local who="\"user\": \"$1\", \"password\": \"secret\""
    pam_account "$dir/a/etc/botella" "$1" secret
    expect 0 "" ask session.enroll "{$who${2:+, \"invitation\": \"$2\"}}"
    otp_key=$(field .secret)
    expect 0 "" ask session.login "{$who, \"otp\": \"$(oathtool --totp --base32 "$otp_key")\"}"
    read -ra recovery <<<"$(field '.recovery_codes[]')"
}
