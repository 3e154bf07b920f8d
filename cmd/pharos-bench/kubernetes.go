package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/docs"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/testkit/kube"
)

func newKubernetesCommand() *cobra.Command {
	var (
		name    string
		kubelet bool
		measure bool
	)
	cmd := &cobra.Command{
		Use:   "kubernetes",
		Short: "Add a real Kubernetes to a running lab, and serve a Service",
		Long: `This command starts etcd, the API server and the controller manager on the lab's machine
b3, and kube-proxy on b1 and b2. It takes them from the directory kubernetes next to this
program. A stand-in for the kubelet runs a small server for each pod, whatever its image.
They all go away with the lab. "make lab-kubernetes" runs this command.`,
		Args: cli.Args(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := cli.Interruptible(cmd)
			defer stop()
			self, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find this program: %w", err)
			}
			lab, err := netns.Open(name)
			if err != nil {
				return err
			}
			cluster, out := kube.Cluster{Lab: lab, Programs: filepath.Join(filepath.Dir(self), "kubernetes")}, cmd.OutOrStdout()
			if kubelet {
				return cluster.Kubelet(ctx, slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
			}
			page, err := docs.Pages.ReadFile("kubernetes.md")
			if err != nil {
				return err
			}
			fmt.Fprintln(out, "\nStarting Kubernetes: the control plane on b3, and the workers b1 and b2")
			if err := cluster.Up(ctx); err != nil {
				return err
			}
			if measure {
				return cluster.Measure(ctx, out, string(page))
			}
			if err := lab.Spawn(ctx, kube.ControlPlane, "kubelet", self, "kubernetes", "--kubelet", "--lab", name); err != nil {
				return err
			}
			if err := cluster.Connect(ctx, string(page), `198.51.100.64/26, "2001:db8:100::1:0/112"`); err != nil {
				return err
			}
			if err := cluster.Demo(ctx, out); err != nil {
				return err
			}
			exec, down := "bin/pharos lab exec", "make lab-down"
			if name != "anycast" {
				exec, down = exec+" --lab "+name, down+" LAB="+name
			}
			_, err = fmt.Fprintf(out, `
The lab stays up, and each of its machines has kubectl. Try:
  %[1]s client -- kubectl get services,pods -o wide
  %[1]s client -- kubectl rollout restart deployment hello
  %[1]s n1 -- pharos status
  %[2]s
`, exec, down)
			return err
		},
	}
	cmd.Flags().StringVar(&name, "lab", "anycast", "the lab, which must have the topology anycast")
	cmd.Flags().BoolVar(&kubelet, "kubelet", false, "only run the stand-in for the kubelet")
	cmd.Flags().BoolVar(&measure, "measure", false, "create 500 Services with 10,000 endpoints instead, and measure delays and memory")
	return cmd
}
