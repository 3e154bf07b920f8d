// Package packaging has the systemd units, and the scripts that make the packages and releases of Pharos: package.sh and
// release.sh. Its tests
// run them.
package packaging
