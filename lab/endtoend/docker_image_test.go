package endtoend

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// loadsReleasedImage has the engine run the container image of a release by the commands of the manual. The
// host's network is that of the engine, which has no way out.
func (d *containers) loadsReleasedImage(dir string) {
	d.t.Helper()
	const image, name = "pharos:1.2.3-local", "pharos"
	file := filepath.Join(dir, "pharos_VERSION_amd64.image.tar")
	m := openManual(d.t)
	m.values["pharos:VERSION"] = image
	m.values["10.0.1.2,10.0.2.2,10.0.3.2"] = "10.0.1.2" // the lab's containers form a cluster of three
	d.run("sh", "-c", `openssl rand -hex 32 >"$0/secret"`, dir)
	enter := func(words string) string {
		d.t.Helper()
		return d.run("env", "--chdir", dir, "sh", "-c", m.command(d.t, "install", words))
	}
	d.env = append(d.env, "SOURCE_DATE_EPOCH=1700000000")
	d.run("go", "run", "-trimpath", "../../cmd/pharos/packaging/image", d.binary, runtime.GOARCH, "v1.2.3+local", file)
	if said := enter("docker load"); !strings.Contains(said, image) {
		d.t.Errorf("docker load said %q", said)
	}
	enter("docker run")
	// The engine leaves this mount of the host's network behind.
	host := filepath.Join(dir, "exec/netns/default")
	defer d.run("umount", host)
	d.run("nsenter", "--net="+host, "sh", "-ec", "ip link add eth0 up type veth peer name cable; ip link set cable up; ip address add 10.0.1.2/24 dev eth0")
	defer d.run("nsenter", "--net="+host, "ip", "link", "delete", "eth0")
	(&testbed{t: d.t}).await("the container to run a node", func() error {
		if said, err := d.command("docker", "exec", name, "pharos", "status").CombinedOutput(); err != nil {
			return errors.Join(errors.New(string(said)), err)
		}
		return nil
	})
	if said := enter("docker exec"); !strings.Contains(said, "10.0.1.2") {
		d.t.Errorf("pharos status in a container: %q", said)
	}
	d.run("docker", "rm", "--force", name)
	d.run("docker", "volume", "rm", name)
	d.run("docker", "image", "rm", image)
	if err := os.Remove(file); err != nil {
		d.t.Error(err)
	}
}
