package configcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/change"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/document"
)

func newApplyCommand(o *cli.Options) *cobra.Command {
	var from documentFlags
	var flags change.Flags
	var base uint64
	var force bool
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Apply a configuration document to the cluster",
		Long: `Check a configuration document, and replicate it to all nodes. A document with errors is
rejected as a whole: each error is printed with its line, column and field, and nothing changes.

The document replaces all objects without an owner, or with --owner, all of one owner: anything
that it does not contain is removed. The output lists removed VIPs and listeners first. A document
without any object, such as the output of a command that failed, is refused, unless --allow-empty
is given.

-f can be repeated, and takes a directory: all files together are the document. A secret can be
written as ${env:PHAROS_VAR_NAME} or ${file:PATH}, or sealed: see "pharos docs git".

With --wait, the command returns when every live node runs the new version. It fails if a node
cannot apply it: the cluster keeps the new version, and that node keeps running the previous
one.

The output of "pharos get -o yaml" has its version in the first line. If the document would
undo what anyone has changed since that version, apply shows who changed what, and changes
nothing; --force overwrites these changes. After a change, apply writes the new version into
that line of the file, so you can edit it and apply it again. For documents without a version,
the last apply wins, unless --if-version is given.

With --canary 5m, one node tries the document for five minutes while the others stay as they
are. The change is rolled back as soon as that node has significantly more errors, slower
responses or fewer healthy servers than the others. Otherwise, all nodes apply it. Errors are
5xx responses, requests that match no route, and connections that fail; traffic that the kernel
forwards is not counted. The command waits until the trial ends, and fails if the change was
rolled back; with --wait=false, it returns at once.

With --confirm 2m, all nodes run the document, and roll it back after two minutes unless you run
"pharos confirm". Use this for changes that may lock you out: each node rolls back on its own,
even if it is cut off. During the trial, "pharos get" shows the previous version.`,
		Example: "  pharos apply -f cluster.yaml --wait\n  pharos apply -f cluster.yaml --canary 5m\n  pharos apply -f cluster.yaml --confirm 2m",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.Check(cmd); err != nil {
				return err
			}
			doc, err := from.read(o, cmd)
			if err != nil {
				return err
			}
			request := &pharosv1.ApplyRequest{File: doc.Name, Document: doc.Text, AllowEmpty: from.allowEmpty, Force: force}
			if cmd.Flags().Changed("if-version") {
				request.Base = &base
			}
			return o.Ask(cmd, flags.Allowance(), func(ctx context.Context, client *client.Client) error {
				flags.Reword = doc.Warnings
				flags.Committed = func(version uint64) {
					cluster := sync.OnceValue(func() string { return clusterOf(ctx, client) })
					for _, f := range doc.Files {
						if f.Path != document.Stdin {
							noteVersion(cmd, f.Path, f.Text, version, cluster)
						}
					}
				}
				return doc.LocateError(flags.Apply(ctx, o, cmd, client, request))
			})
		},
	}
	from.add(cmd)
	flags.AddLong(cmd)
	cmd.Flags().Uint64Var(&base, "if-version", 0, "apply only if the cluster's configuration is still at this version")
	cmd.Flags().BoolVar(&force, "force", false, "overwrite changes that were made since the document's version")
	return cmd
}

// clusterOf returns the ID of a client's cluster, which only its documents have, or "".
func clusterOf(ctx context.Context, client *client.Client) string {
	document, _ := client.Document(ctx) // Without it, the file stays as it is, and its next change may be refused.
	base, _ := configdoc.BaseOf(document)
	return base.Cluster
}

// noteVersion writes the version that a document has become into its file, in place of the one that it was made from.
// The cluster cannot tell the next edit of this file from another copy of it that would undo the change. So only
// the file itself can say that it has the change. cluster returns the ID of the cluster that has that version.
func noteVersion(cmd *cobra.Command, file string, document []byte, version uint64, cluster func() string) {
	base, said := configdoc.BaseOf(document)
	if !said || base.Version >= version || base.Cluster != cluster() {
		return
	}
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o222 == 0 {
		return
	}
	if now, err := boundedfile.ReadFile(file, yamldoc.MaxDocument); err != nil || !bytes.Equal(now, document) {
		return // What it has now may lack the change.
	}
	// The text does not get shorter, so the file is not truncated, and keeps its owner and its links.
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err == nil {
		was, is := "version "+base.Digits+" of cluster", fmt.Sprintf("version %0*d of cluster", len(base.Digits), version)
		if !bytes.Contains(document, []byte(was)) { // In UTF-16 of either byte order, zeros separate these characters.
			was, is = strings.Join(strings.Split(was, ""), "\x00"), strings.Join(strings.Split(is, ""), "\x00")
		}
		_, err = f.Write(bytes.Replace(document, []byte(was), []byte(is), 1))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: %s still says version %d; make that %d before you change it again: %v\n",
			file, base.Version, version, err)
	}
}
