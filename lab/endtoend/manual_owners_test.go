package endtoend

import (
	"strings"
	"testing"
)

// TestTheManualsOwners follows owners.md in a lab, whose HTTP listener has another name.
func TestTheManualsOwners(t *testing.T) {
	s := bringUp(t, "owners", "--topology", withPatientBFD(t))
	r := newReader(s, openManual(t))
	r.page = "owners"
	inLab := strings.NewReplacer("[http]", "[web]", "name: http", "name: web", "listeners.http.", "listeners.web.").Replace
	_, grants, _ := strings.Cut(r.manual.document(t, "owners", "owners:"), "\nowners:")
	platform := s.clusterYAML("listeners:\n", "owners:"+inLab(grants)+"\nlisteners:\n")
	s.must("n1", "pharos", "apply", "--wait", "-f", platform)
	r.put("shop.yaml", inLab(r.manual.document(t, "owners", "shop-cache")))
	r.does("n2", r.command("pharos apply -f shop.yaml"), "shop-blue")
	r.does("client", "curl --silent --fail "+strings.TrimSuffix(vip4, "/")+":6379")

	r.does("n3", "pharos apply -f "+platform, "no changes")
	r.does("n3", r.command("pharos get -o yaml --owner shop")+" >copy.yaml && pharos diff --exit-code --owner shop -f copy.yaml")
	r.does("n1", inLab(r.command("pharos set listeners")), "weight: 10")
	r.does("n1", r.command("pharos history --owner"), "for shop")
	r.does("n1", r.command("pharos token create"))
	r.does("n1", r.command("pharos server list --token-file"), "shop-green/a")
	r.does("n1", "pharos get pools", "OWNER", "shop-green")
	r.does("n1", r.command("pharos apply -f /dev/null"), "shop-cache")
	r.does("n1", "pharos rollback 3 --owner shop --wait", "shop-cache")
}
