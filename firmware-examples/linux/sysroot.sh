#!/usr/bin/env bash
# Unpacks Debian's C library and mbedTLS for another processor into a directory: sysroot.sh armhf|mipsel DIRECTORY
# It needs no root and leaves the machine's own packages alone, because apt works on lists in a temporary directory.
set -euo pipefail
arch=$1
target=$(realpath -m "$2")
[ ! -d "$target" ] || exit 0
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # under root, apt downloads as a user of its own
cd "$work"
mkdir -p lists/partial debs
[ "$(id -u)" -ne 0 ] || chown _apt debs
cat >apt.conf <<END
#clear APT::Architectures;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
APT { Architecture "$arch"; Architectures { "$arch"; }; };
Dir { State::Lists "$work/lists"; State::status "/dev/null"; Cache "$work"; };
Acquire { Retries "3"; Languages "none"; IndexTargets::deb::DEP-11::DefaultEnabled "false"; };
END
echo "fetching libc and mbedTLS for $arch"
apt-get -qq -c apt.conf update
(cd debs && apt-get -qq -c ../apt.conf download libc6-dev linux-libc-dev libgcc-12-dev libmbedtls-dev)
for deb in debs/*.deb; do dpkg-deb -x "$deb" root; done
mv root "$target"
