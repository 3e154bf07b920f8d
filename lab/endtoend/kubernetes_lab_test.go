package endtoend

import (
	"context"
	"log/slog"
	"os"
	"testing"

	"github.com/pharos-lb/pharos/lab/testkit/kube"
	"github.com/pharos-lb/pharos/lab/wait"
)

// kubeLab is a lab with Kubernetes.
type kubeLab struct {
	*testbed
	kube.Cluster
	page string
	long bool
}

// kubernetesPrograms returns the directory of Kubernetes' programs. It skips the test if there is none, except in CI.
func kubernetesPrograms(t *testing.T) string {
	t.Helper()
	needLab(t)
	programs := os.Getenv("PHAROS_KUBERNETES")
	if programs == "" && os.Getenv("CI") != "" {
		t.Fatal("PHAROS_KUBERNETES does not name the directory of Kubernetes' programs")
	} else if programs == "" {
		t.Skip(`there is no Kubernetes: run "make bin/kubernetes", and name that directory in PHAROS_KUBERNETES`)
	}
	return programs
}

// upKubernetes adds Kubernetes to a lab until the test ends.
func upKubernetes(s *testbed, programs string) *kubeLab {
	t := s.t
	t.Helper()
	page, err := os.ReadFile("../../cmd/pharos/docs/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	k := &kubeLab{s, kube.Cluster{Lab: s.lab, Programs: programs}, string(page), os.Getenv("PHAROS_LONG") == "1"}
	k.do(k.Up(t.Context()))
	t.Cleanup(wait.Go(t.Context(), func(ctx context.Context) {
		if err := k.Kubelet(ctx, slog.New(slog.DiscardHandler)); err != nil {
			t.Error(err)
		}
	}))
	return k
}
