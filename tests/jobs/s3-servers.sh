# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with servers.sh and the tests
# The S3 server $s3_server (minio, seaweedfs or rclone), and s3-proxy.py before it.  After
# servers.sh.

s3_proxy=$(realpath "$(dirname "${BASH_SOURCE[0]}")/s3-proxy.py")
s3_policy=${s3_proxy%/*}/../../docs/examples/s3-policy.json
endpoint=http://127.0.0.1:9000
s3_region=eu-south-2
: "${s3_server:=minio}"

# Debian lacks these, or their S3.
install_s3_server() {
    local prefix=/var/cache/botella/$s3_server program packages
    case $s3_server in
    minio) program=mc packages='minio-server=2025.01.20 minio-client' ;;
    seaweedfs) program=weed packages=seaweedfs=4.18 ;;
    rclone) program=rclone packages=rclone=1.73 ;;
    esac
    PATH=$prefix/bin:$PATH
    [[ $(id -u) == 0 ]] || skip "needs root"
    [[ ! -x $prefix/bin/$program ]] || return 0
    command -v micromamba >/dev/null || skip "needs micromamba to install $s3_server"
    mkdir -p "${prefix%/*}"
    "${BOTELLA_ONLINE:-env}" flock "$prefix.lock" sh -c "[ -x $prefix/bin/$program ] ||
        micromamba create -q -y -p $prefix --override-channels -c conda-forge $packages" ||
        fail "cannot install $s3_server"
}

# [as=ACCESS_KEY] s3 CURL_ARGUMENT...: a request, by default with the server's root key.
s3() {
    curl -sS --noproxy '*' --cacert "$dir/tls.crt" --aws-sigv4 "aws:amz:$s3_region:s3" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        -K <(echo "user = ${as:-store}:$password") "$@"
}

# With $endpoint at https, it uses TLS.
start_minio() {
    mkdir -p "$dir/certs"
    if [[ $endpoint == https* ]]; then
        cp "$dir/tls.crt" "$dir/certs/public.crt"
        cp "$dir/tls.key" "$dir/certs/private.key"
    fi
    MINIO_ROOT_USER=store MINIO_ROOT_PASSWORD=$password MINIO_SITE_REGION=$s3_region \
        MINIO_UPDATE=off MINIO_BROWSER=off \
        serve 9000 minio server --quiet --address 127.0.0.1:9000 --certs-dir "$dir/certs" "$data"
}

# It writes dates in its time zone.  It gets its own /tmp, where its sockets have fixed names.
start_seaweedfs() {
    printf '{"identities": [{"name": "store", "actions": ["Admin"],
        "credentials": [{"accessKey": "store", "secretKey": "%s"}]}]}' "$password" >/run/s3.json
    # shellcheck disable=SC2016 # the inner shell expands them
    TZ=Asia/Kathmandu serve 9000 unshare --mount sh -ec 'mount --bind "$0" /run/empty
        mount -t tmpfs tmpfs /tmp && cd /run/empty && exec "$@"' "$data" \
        weed server -dir=/run/empty -ip=127.0.0.1 -master.telemetry=false \
        -master.volumeSizeLimitMB=256 -volume.max=60 -s3 -s3.port=9000 -s3.config=/run/s3.json
}

start_rclone() {
    RCLONE_AUTH_KEY="\"store,$password\"" serve 9000 rclone serve s3 --addr 127.0.0.1:9000 "$data"
}

start_s3() {
    make_certificate
    password=the/secret+key
    HOME=$dir "start_$s3_server"
    wait_until s3 -f "$endpoint/"
    write_credentials 'access-key = store' "secret-key = $password"
    base=s3+http://127.0.0.1:9000
}

# new_bucket plain|versioned|locked
new_bucket() {
    local lock=()
    [[ $1 != locked ]] || lock=(-H 'x-amz-bucket-object-lock-enabled: true')
    s3 -f -X PUT "${lock[@]}" "$endpoint/$1"
    [[ $1 != versioned ]] || s3_configure "$1?versioning=" \
        '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
}

# limit_key BUCKET...: Botella gets the access key "cluster", with the manual's policy for these.
# Only for MinIO.
limit_key() {
    local bucket mc=(mc --config-dir "$dir/mc" --quiet)
    printf '%s\n' store "$password" | "${mc[@]}" alias set here "$endpoint" --api S3v4
    printf '%s\n' cluster "$password" | "${mc[@]}" admin user add here
    for bucket; do
        sed "s/BUCKET/$bucket/" "$s3_policy" >"$dir/policy.json"
        "${mc[@]}" admin policy create here "$bucket" "$dir/policy.json"
        "${mc[@]}" admin policy attach here "$bucket" --user cluster
    done
    write_credentials 'access-key = cluster' "secret-key = $password"
} >/dev/null

# s3_configure BUCKET[/KEY]?QUERY XML
s3_configure() {
    s3 -f -X PUT -H "Content-MD5: $(printf %s "$2" | openssl md5 -binary | base64)" \
        -H 'Content-Type: text/xml' --data-binary "$2" "$endpoint/$1"
}

# versions BUCKET: "KEY VERSION" of the first 1000 versions and delete markers.
versions() {
    local listing
    listing=$(s3 -f "$endpoint/$1?versions=") || { echo "cannot list $1" && return 1; }
    { grep -oP '<(Key|VersionId)>\K[^<]+' <<<"$listing" || true; } | paste -d ' ' - -
}

# keys BUCKET: the first 1000 that are not deleted.
keys() {
    local listing
    listing=$(s3 -f "$endpoint/$1?list-type=2") || { echo "cannot list $1" && return 1; }
    grep -oP '<Key>\K[^<]+' <<<"$listing" || true
}

# fault [ACTION EVERY PATTERN]: for the server at $faulty.
fault() { echo "$*" >"$dir/faults"; }

start_s3_proxy() {
    : >"$dir/faults"
    python3 -B "$s3_proxy" 9100 9000 "$dir/faults" >"$dir/proxy.log" 2>&1 &
    running[proxy]=$!
    wait_until listens 9100
    faulty=s3+http://127.0.0.1:9100
}
