#!/usr/bin/env bash
# test.sh STAGE [TARGET...]: runs the tests of a make target, from the top of the repository. The target's
# prerequisites have downloaded all that the tests need: some tests have no network, and a warm cache would hide that.
#
# A test declares its class by a comment directly above its function. Above the package clause of a test file, the
# comment counts for the whole package. Tests without one run with the race detector, beside the labs.
#
#   //test:timed     package: has time limits, so it runs before the labs
#   //test:norace    package or test: only computes, and would take ten times as long with the race detector
#   //test:allocs    test: counts allocations, so it also runs without the race detector, which allocates itself
#   //test:alone     test: makes the kernel hold a CPU, so it runs before all others
#   //test:peers     test: also runs with the newest HAProxy and nginx
#   //test:newest    test: runs only with the newest HAProxy and nginx
#   //test:external  package: needs root or other programs, so `make unit` leaves it out
set -euo pipefail
: "${GO:=go}"
bin=$PWD/bin results=$PWD/bin/test-results
export GOPROXY=off RAPID_SEED=1 PHAROS_REQUIRE_ROOT=${CI:+1}

search() { grep -r --include='*_test.go' "$@" cmd node bgp vip proxy cluster lab || true; }
directories() { sed 's,^,./,; s,/[^/]*$,,' | sort -u; }
without() { grep -vxFf <(printf '%s\n' "$@"); }
all_packages() { search -l '^package ' | grep -v /testdata/ | directories | without ./lab/endtoend; }
# packages CLASS lists the packages of a class, and having CLASS those that have a test of it.
packages() { search -lPz "(?m)^//test:$1\n(//.*\n)*package " | directories; }
having() { search -lPz "(?m)^//test:$1\n(//.*\n)*func " | directories; }
# pattern CLASS matches the tests of a class. Without the parentheses, Go would compile each name again for each test.
pattern() { echo "^($(search -hoPz "(?m)^//test:$1\n(//.*\n)*func \K\w+" | paste -zsd '|' | tr -d '\0'))\$"; }

# `make check` vets, and programs without debug information link sooner. With -trimpath, the build cache also serves other clones.
build=(-ldflags=-w -trimpath -pgo=off -toolexec "$bin/linkcache")
# -race also checks each use of unsafe.Pointer; only our code and its system calls keep that. The last matching pattern counts.
race=(-race -gcflags=all=-d=checkptr=0 -gcflags=github.com/pharos-lb/pharos/...= -gcflags=golang.org/x/sys/...=)
# These libraries only compute on the values of one call, or on constants.
for library in crypto/internal/fips140/{bigmod,edwards25519/...,mlkem,nistec/...,sha3} crypto/ecdh regexp regexp/syntax \
	golang.org/x/crypto/{blowfish,cryptobyte,scrypt} go.yaml.in/yaml/v4/... debug/elf encoding/{asn1,pem} path/filepath \
	internal/filepathlite github.com/cilium/ebpf/asm github.com/petar-dambovaliev/aho-corasick; do
	race+=("-gcflags=$library=-race=false")
done
# Go's size-specialized allocator does not tell the detector of new objects, so those libraries would cause false reports.
race_env=(GOEXPERIMENT=nosizespecializedmalloc)
# The detector is faster with the instructions of x86-64-v3.
if [[ $(/lib64/ld-linux-x86-64.so.2 --help 2>/dev/null) == *'x86-64-v3 (supported'* ]]; then race_env+=(GOAMD64=v3); fi

# run TITLE ARGUMENTS OF GO TEST. Go's cache of results is off, since it does not notice another kernel or FRR.
run() {
	echo "$1"
	"$bin/gotestsum" --format "${FORMAT:-pkgname}" --format-hide-empty-pkg --format-icons text --hide-summary skipped --jsonfile "$results/$1.json" \
		--raw-command -- $GO test -json -count 1 -vet=off "${build[@]}" ${PAUSE:+-exec "$PWD/lab/presubmit/paused.sh $PAUSE"} \
		${STALL:+-exec "$bin/stall $STALL"} "${@:2}"
}

# By default, the detector sleeps for a second at exit, and maps its shadow memory again for each large buffer, which took up
# to a third of the proxy's tests. Some packages mostly wait, so two CPUs have room for six.
with_race() (
	export "${race_env[@]}" PHAROS_TOFU=$bin/tofu
	export GORACE="atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216 suppressions=$PWD/lab/presubmit/races.txt"
	run "$1" "${race[@]}" -p "${PACKAGES:-6}" -timeout 60m "${@:2}"
)
# With fewer garbage collections, tests that only compute take about 30 % less CPU time.
without_race() { CGO_ENABLED=0 GOGC=800 GOMEMLIMIT=2GiB run "$1" -timeout 60m "${@:2}"; }
in_labs() {
	CGO_ENABLED=0 FORMAT=testname PHAROS_BIN=$bin/pharos PHAROS_ROUTER_FROM=$bin/router-trixie PHAROS_LINKCACHE=$bin/linkcache \
		PHAROS_KUBERNETES=$bin/kubernetes PHAROS_CURL_FROM=$bin/curl run "$1" -timeout 60m "${@:2}" ./lab/endtoend
}

timed() {
	with_race "tests that need the machine for themselves" -run "$(pattern alone)" $(having alone)
	# The packages with the most tests start first, so that none of them runs alone at the end.
	with_race "tests with time limits" -timeout 30m -skip "$(pattern '(norace|alone)')" \
		$(for dir in $(packages timed); do echo "$(cat "$dir"/*_test.go | wc -l) $dir"; done | sort -rn | cut -d ' ' -f 2)
}
untimed() { with_race "other tests with the race detector" -skip "$(pattern '(norace|alone)')" $(all_packages | without $(packages '(timed|norace)')); }

# summary ends the output with the failures and totals of all stages, since CI may keep only the end.
summary() {
	"$bin/gotestsum" --format none --hide-summary skipped --raw-command -- cat "$results"/*.json || true
	grep -ho ': AGAIN [^"]*' "$results"/*.json | sed 's/^: AGAIN/again:/; s/\\n$//' || true
	# Logs of labs are long, so the very end has only the first lines of each error.
	"$bin/gotestsum" --format none --raw-command -- awk '/"OutputType":"error"/ { left = 6 }
		!/"Action":"output"/ || /"OutputType":"error/ && left-- > 0' "$results"/*.json | cut -c 1-300 || true
}

prepare() {
	rm -rf "$results"
	mkdir -p "$results"
	CGO_ENABLED=0 GOBIN=$bin $GO install -trimpath ./lab/presubmit/{linkcache,stall}
}

stage=$1
shift
case $stage in
all) # Labs wait half of the time. The tests without time limits, and the TARGETs, get that time at a low priority.
	prepare
	trap summary EXIT
	timed
	lab/presubmit/meanwhile.sh "$0 labs" "$0 background $*"
	;;
labs)
	env "${race_env[@]}" $GO build "${race[@]}" "${build[@]}" -o "$bin/pharos-race" ./cmd/pharos
	PHAROS_LABS=${LABS:-} PHAROS_RACE_BIN=$bin/pharos-race in_labs "tests with labs" -parallel 100
	;;
background)
	failed=0
	PHAROS_BIN=$bin/pharos without_race "packages that only compute" -skip "$(pattern newest)" $(packages norace) || failed=1
	PHAROS_PEERS=$bin/peers without_race "imports compared with the newest HAProxy and nginx" -run "$(pattern '(peers|newest)')" $(having '(peers|newest)') || failed=1
	untimed || failed=1
	without_race "other tests without the race detector" -run "$(pattern '(norace|allocs)')" $(having '(norace|allocs)' | without $(packages norace)) || failed=1
	(($# == 0)) || make --no-print-directory --keep-going --old-file={build,deps-go,deps-kernels} "$@" || failed=1
	exit $failed
	;;
unit)
	prepare
	without_race "unit tests" -short -p "${PACKAGES:-6}" -skip "$(pattern '(norace|alone|peers|newest)')" $(all_packages | without $(packages '(timed|external)'))
	;;
race)
	prepare
	timed
	untimed
	;;
drills)
	prepare
	PHAROS_DRILL_REPEAT=${REPEAT:-5} in_labs "drills" -parallel 1 -run TestDrillMatrix
	;;
packages)
	prepare
	for system in bookworm trixie; do PHAROS_SYSTEM=$bin/debian-$system in_labs "the package on $system" -run TestSystemd; done
	PHAROS_LONG=1 NFPM=$bin/nfpm run "reproducible packages" -timeout 40m ./cmd/pharos/packaging
	;;
*)
	echo "there is no stage named $stage" >&2
	exit 2
	;;
esac
