package endtoend

import (
	"flag"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// sandboxMark is a file that only a sandbox has.
const sandboxMark = "/run/pharos-sandbox"

// sandboxScript gives a command its own /run and /var/log, and copies of /etc and /srv in memory. The shell stays as
// process 1, which waits for the processes that have lost their parents.
const sandboxScript = `set -e
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs -o mode=755 tmpfs /var/log
for dir in /etc /srv; do
	copy=/run/copies$dir
	mkdir -p $copy/upper $copy/work
	mount -t overlay overlay -o lowerdir=$dir,upperdir=$copy/upper,workdir=$copy/work $dir
done
rm -f /etc/hosts /etc/resolv.conf
hostname sandbox
echo "127.0.0.1 localhost sandbox" >/etc/hosts
ip link set lo up
mkdir "$HOME"
touch ` + sandboxMark + `
"$@"
exit`

func inSandbox() bool {
	_, err := os.Stat(sandboxMark)
	return err == nil
}

// sandboxed runs a test again in a sandbox, and calls test there. The manual names files such as /etc/ssl/shop.pem,
// hosts on the internet, and the lab "anycast", which its reader may have up. In the sandbox, such files and labs are the test's
// own, the network has no way out, and all processes end with the test.
func sandboxed(t *testing.T, test func()) {
	t.Helper()
	if inSandbox() {
		test()
		return
	}
	tight(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("unshare", "--mount", "--net", "--uts", "--ipc", "--pid", "--mount-proc", "--kill-child", "sh", "-c", sandboxScript, "sh",
		self, "-test.v", "-test.run=^"+t.Name()+"$", "-test.timeout="+flag.Lookup("test.timeout").Value.String())
	cmd.Env = []string{
		"PATH=/run/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/run/home", "TMPDIR=" + publicDir(t),
		"PHAROS_BIN=" + build(t, false), "PHAROS_ROUTER_FROM=" + routerFrom(), "PHAROS_CURL_FROM=" + curlFrom(),
		"PHAROS_REQUIRE_ROOT=" + os.Getenv("PHAROS_REQUIRE_ROOT"),
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // the signal comes when the thread ends that has started the process
	defer runtime.UnlockOSThread()
	said, err := cmd.CombinedOutput()
	t.Logf("in the sandbox:\n%s", said)
	if err != nil || !strings.Contains(string(said), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test has not passed in its sandbox: %v", err)
	}
}
