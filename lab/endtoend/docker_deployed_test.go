package endtoend

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// exported returns a topology from "pharos lab export", with the labels that containerlab adds to its containers. Like
// FRR's own image, frr:lab has no pharos. The machines get what containerlab passes if the password's variable is not set,
// so they have to derive one.
func (d *containers) exported(topology string) string {
	d.t.Helper()
	d.env = append(d.env, "NOT_SET=$PHAROS_LAB_PASSWORD")
	dir := d.t.TempDir()
	d.lab("export", dir, "--topology", topology, "--image", "frr:lab")
	file := filepath.Join(dir, topology+".clab.yml")
	text, err := os.ReadFile(file)
	if err != nil {
		d.t.Fatal(err)
	}
	edited := strings.NewReplacer(
		"  defaults:\n", fmt.Sprintf("  defaults:\n    labels: {containerlab: %s, clab-topo-file: %q}\n", d.name, file),
		"${PHAROS_LAB_PASSWORD}", "${NOT_SET}",
	).Replace(string(text))
	if err := os.WriteFile(file, []byte(edited), 0o644); err != nil {
		d.t.Fatal(err)
	}
	return file
}

// asDeployed makes the lab look as if containerlab had deployed it, without "pharos lab up". It returns a function that
// undoes this.
func (d *containers) asDeployed() (undo func()) {
	d.t.Helper()
	state := filepath.Join("/run/pharos-lab-containers", d.name, "state.json")
	link := "/run/netns/clab-" + d.name + "-n1"
	pid := d.run("docker", "inspect", "--format", "{{.State.Pid}}", filepath.Base(link))
	for _, machine := range strings.Fields("tor1 tor2 n1 n2 n3 b1 b2 b3 client") {
		d.run("ip", "netns", "delete", "pharos-"+d.name+"-"+machine)
	}
	if err := errors.Join(os.Rename(state, state+".away"), os.Symlink("/proc/"+pid+"/ns/net", link)); err != nil {
		d.t.Fatal(err)
	}
	return func() {
		if err := errors.Join(os.Rename(state+".away", state), os.Remove(link)); err != nil {
			d.t.Error(err)
		}
	}
}

// deployed wants the commands to find a lab of two routers that they have not created, and to leave its removal to containerlab.
func (d *containers) deployed() {
	d.t.Helper()
	defer d.asDeployed()()
	d.routers()
	d.answers()
	d.drill("node-kill", "--node", "n2")
	for command, want := range map[string]string{
		"lab up --lab":   "containerlab destroy -t /",
		"lab down --lab": "containerlab destroy -t /",
		"drill run router-restart --history off --lab": "use a lab with --driver netns",
	} {
		out, err := d.command(d.binary, append(strings.Fields(command), d.name)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			d.t.Errorf("%s: %v: %s", command, err, out)
		}
	}
}
