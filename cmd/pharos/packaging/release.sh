#!/usr/bin/env bash
# Makes a release of this checkout, with the version in cmd/pharos/VERSION: checks, builds and packages it, writes the notes, and
# sets the tag. It sends nothing anywhere: it prints the commands for that. If a step fails, the checkout is as before.
#
#   release.sh DIR    DIR gets the packages and the notes
#
# CHECKS are the make targets that must pass first.
set -euo pipefail
dir=${1:?usage: release.sh DIR}
cd "$(dirname "$0")/../../.."
version=$(<cmd/pharos/VERSION)
tag=v$version
refuse() { echo "nothing was changed: $*" >&2; exit 1; }

number='(0|[1-9][0-9]*)' word='(0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)'
[[ $version =~ ^$number\.$number\.$number(-$word(\.$word)*)?$ ]] ||
	refuse "\"$version\" in cmd/pharos/VERSION is not a version: it must look like 1.2.3 or 1.2.3-rc.1 (semver.org)"
major=${tag%%.*}
[[ $major == v[01] ]] || grep -q "^module .*/$major\$" go.mod ||
	refuse "\"go install\" would not accept $tag: the module's path in go.mod must end with /$major"
[ -z "$(git status --porcelain)" ] || refuse "there are changes that are not committed: git status shows them"
# For sort, as for semver, 1.0.0~rc comes before 1.0.0.
last=$(git tag --list 'v[0-9]*' | sed 's/-/~/' | sort -V | tail -n 1 | sed 's/~/-/')
if [ -n "$last" ]; then
	first=$(printf '%s\n' "$last" "$tag" | sed 's/-/~/' | sort -V | head -n 1 | sed 's/~/-/')
	[ "$tag" != "$last" ] && [ "$first" = "$last" ] || refuse "$tag is not newer than $last, the last release: raise cmd/pharos/VERSION"
fi
entries=$(awk -v version="$version" '/^## /{inside = $2 == version; next} inside' CHANGELOG.md)
grep -q '^- ' <<<"$entries" || refuse "CHANGELOG.md has no entry under $version"

for target in ${CHECKS?}; do make "$target"; done
[ -z "$(git status --porcelain)" ] || refuse "the checks have changed files: git status shows them"

git tag --annotate --message "Pharos $version" "$tag"
trap 'git tag --delete "$tag" >/dev/null; echo "the release was aborted, and its tag was deleted" >&2' EXIT
make package PACKAGE_DIR="$dir"
{
	echo "# Pharos $version"
	# Links to files of the repository would lead nowhere from the page of a release.
	sed -E "s,\]\(([^):]+)\),](https://github.com/pharos-lb/pharos/blob/$tag/\1),g" <<<"$entries"
	printf '\n## Files\n\n```\n%s\n```\n' "$(cat "$dir/SHA256SUMS")"
} >"$dir/NOTES.md"
trap - EXIT
branch=$(git branch --show-current)
cat <<TEXT

$version is ready. $dir has the packages, and NOTES.md for the page of the release. To publish it:

  git push origin ${branch:-HEAD} $tag

To cancel it: git tag --delete $tag
TEXT
