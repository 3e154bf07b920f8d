package views

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Kubernetes says how Pharos follows a Kubernetes cluster. The fields are those of pharosv1.KubernetesStatus.
type Kubernetes struct {
	Name     string     `json:"name"`
	Current  bool       `json:"current"`
	Failure  string     `json:"failure,omitempty"`
	Read     *time.Time `json:"read,omitempty"`
	Services int32      `json:"services"`
	Pending  int32      `json:"pending"`
	Problems []string   `json:"problems,omitempty"`
}

func kubernetesOf(k *pharosv1.KubernetesStatus) Kubernetes {
	return Kubernetes{k.GetName(), k.GetCurrent(), k.GetFailure(), cli.Timestamp(k.GetRead()), k.GetServices(), k.GetPending(), k.GetProblems()}
}

// sentence gives the cluster's name, its Services and the age of its data.
func (k Kubernetes) sentence(now time.Time) string {
	text := fmt.Sprintf("%s: %d Services with an address", k.Name, k.Services)
	if k.Services == 1 {
		text = k.Name + ": 1 Service with an address"
	}
	if k.Pending > 0 {
		text += fmt.Sprintf(", %d waiting for one", k.Pending)
	}
	switch {
	case k.Current:
		return text + "; the data is current"
	case k.Read == nil:
		return text + "; the data is not current"
	}
	return fmt.Sprintf("%s; the data is %s old, from %s", text, cli.Duration(max(now.Sub(*k.Read), 0)), cli.Time(k.Read))
}

// explainServices prints the Services behind a VIP, and their clusters.
func (v Explanation) explainServices(w io.Writer, now time.Time) {
	if len(v.Services) > 0 {
		cli.Row(w, "Kubernetes Services: "+cli.List(v.Services))
	}
	for _, k := range v.Kubernetes {
		cli.Row(w, "Kubernetes cluster "+k.sentence(now))
		if !k.Current {
			cli.Row(w, "    "+k.Failure)
		}
		for _, problem := range k.Problems {
			if key, _, _ := strings.Cut(problem, ": "); slices.Contains(v.Services, k.Name+"/"+key) {
				cli.Row(w, "    "+problem)
			}
		}
	}
}
