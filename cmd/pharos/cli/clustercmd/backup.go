package clustercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	agefile "filippo.io/age"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/privileges"
)

// lock holds the flags that say how a backup is encrypted.
type lock struct {
	passphraseFile string
	key            string // an age recipient to encrypt for, or a file with an age identity
}

func (l *lock) add(cmd *cobra.Command, keyFlag, keyHelp string) {
	cmd.Flags().StringVar(&l.passphraseFile, "passphrase-file", "", "a file with the passphrase (default: ask for it)")
	cmd.Flags().StringVar(&l.key, keyFlag, "", keyHelp)
}

// passphrase returns the passphrase from the file, or asks for it, twice if it is a new one.
func (l *lock) passphrase(cmd *cobra.Command, fresh bool) (string, error) {
	if l.passphraseFile != "" {
		data, err := boundedfile.ReadFile(l.passphraseFile, boundedfile.Small)
		if err != nil {
			return "", err
		}
		return notEmpty(strings.TrimRight(string(data), "\r\n"))
	}
	terminal, ok := cmd.InOrStdin().(*os.File)
	if !ok || !term.IsTerminal(int(terminal.Fd())) {
		return "", errors.New("there is no terminal to ask for the passphrase: use --passphrase-file")
	}
	ask := func(prompt string) (string, error) {
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		typed, err := term.ReadPassword(int(terminal.Fd()))
		fmt.Fprintln(cmd.ErrOrStderr())
		return string(typed), err
	}
	typed, err := ask("Passphrase: ")
	if err != nil || !fresh {
		return typed, err
	}
	if again, err := ask("Repeat the passphrase: "); err != nil || again != typed {
		return "", errors.Join(errors.New("the two passphrases differ"), err)
	}
	return notEmpty(typed)
}

func notEmpty(passphrase string) (string, error) {
	if passphrase == "" {
		return "", errors.New("the passphrase is empty")
	}
	return passphrase, nil
}

// recipient returns what a new backup is encrypted for.
func (l *lock) recipient(cmd *cobra.Command) (agefile.Recipient, error) {
	if l.key != "" {
		if strings.HasPrefix(l.key, "age1pq1") {
			return agefile.ParseHybridRecipient(l.key)
		}
		//lint:ignore SA1019 Operators have such keys, and the age of Debian makes no others.
		return agefile.ParseX25519Recipient(l.key)
	}
	passphrase, err := l.passphrase(cmd, true)
	if err != nil {
		return nil, err
	}
	recipient, err := agefile.NewScryptRecipient(passphrase)
	if err == nil {
		recipient.SetWorkFactor(PassphraseWork)
	}
	return recipient, err
}

// PassphraseWork sets the cost of trying a passphrase. scrypt makes 2^PassphraseWork steps, which takes about a
// second. Tests lower it, since the race detector makes each step ten times as slow.
var PassphraseWork = 18

// open decrypts a backup.
func (l *lock) open(cmd *cobra.Command, name string) (*client.Backup, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var identities []agefile.Identity
	if l.key != "" && l.passphraseFile != "" {
		return nil, cli.Usage(cmd, "--identity cannot be used with --passphrase-file: a backup is encrypted with either a key or a passphrase")
	}
	if l.key != "" {
		key, err := boundedfile.ReadFile(l.key, boundedfile.Small)
		if err != nil {
			return nil, err
		}
		if identities, err = agefile.ParseIdentities(bytes.NewReader(key)); err != nil {
			return nil, fmt.Errorf("read %s: %w", l.key, err)
		}
	} else {
		passphrase, err := l.passphrase(cmd, false)
		if err != nil {
			return nil, err
		}
		identity, err := agefile.NewScryptIdentity(passphrase)
		if err != nil {
			return nil, err
		}
		identities = append(identities, identity)
	}
	plain, err := agefile.Decrypt(file, identities...)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w: check the passphrase or the key, and that the file is a backup", name, err)
	}
	backup, err := client.ReadBackup(plain)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be restored: %w", name, err)
	}
	return backup, nil
}

type backupView struct {
	File    string    `json:"file"`
	Cluster string    `json:"cluster"`
	Version uint64    `json:"version"`
	Made    time.Time `json:"made"`
}

// packingTime is how long a slow node may take to encode, compress and send the largest state.
const packingTime = 5 * time.Minute

func newBackupCommand(o *cli.Options, home nodeHome) *cobra.Command {
	var encrypt, decrypt lock
	var verify, yes bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write an encrypted backup from which the cluster can be restored",
		Long: `Write the configuration with its history, the server states and weights set by operators, and
the cluster's certificate authority and keys into one encrypted file. Run it on a node: it needs
that node's keys. The file is in age format, so "age -d" can also decrypt it. If the file
exists, the command asks before it replaces it. Scripts add --yes.

With --verify, the command restores the file into a temporary directory as a test, and then
deletes that directory.

The backup does not contain the node file or the access log.`,
		Example: `  pharos backup cluster.age
  pharos backup cluster.age --passphrase-file /root/passphrase --yes
  pharos backup cluster.age --recipient age1...
  pharos backup cluster.age --verify`,
		Args: cli.Args(1, 1, "a FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if encrypt.key != "" && (verify || encrypt.passphraseFile != "") {
				return cli.Usage(cmd, "--recipient cannot be used with --passphrase-file or --verify")
			}
			if verify {
				decrypt.passphraseFile = encrypt.passphraseFile
				return verifyBackup(o, home, cmd, args[0], decrypt)
			}
			if decrypt.key != "" {
				return cli.Usage(cmd, "--identity can only be used with --verify")
			}
			if err := cli.MayReplace(cmd, args[0], yes); err != nil {
				return err
			}
			recipient, err := encrypt.recipient(cmd)
			if err != nil {
				return err
			}
			var backup *client.Backup
			if err := o.Ask(cmd, packingTime, func(ctx context.Context, client *client.Client) (err error) {
				backup, err = client.BackUp(ctx, o.Dir)
				return err
			}); err != nil {
				return err
			}
			var sealed bytes.Buffer
			w, err := agefile.Encrypt(&sealed, recipient)
			if err != nil {
				return err
			}
			if err := errors.Join(backup.Write(w), w.Close()); err != nil {
				return err
			}
			if err := cli.WriteFile(args[0], sealed.Bytes()); err != nil {
				return err
			}
			view := backupView{args[0], backup.Cluster, backup.Version, backup.Made}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "%s contains version %d of cluster %s. Store the file and its passphrase or key outside the cluster.\n", view.File, view.Version, view.Cluster)
			})
		},
	}
	encrypt.add(cmd, "recipient", "encrypt for this age recipient (age1...) in place of a passphrase")
	cmd.Flags().BoolVar(&yes, "yes", false, "replace the file without asking")
	cmd.Flags().BoolVar(&verify, "verify", false, "check that the file can be restored, and change nothing")
	cmd.Flags().StringVar(&decrypt.key, "identity", "", "with --verify: a file with the age identity that opens the backup")
	return cmd
}

func verifyBackup(o *cli.Options, home nodeHome, cmd *cobra.Command, name string, l lock) error {
	backup, err := l.open(cmd, name)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "pharos-verify-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	config, err := newConfig("verify", "127.0.0.1:7443", nil)
	if err != nil {
		return err
	}
	if err := home.restore(dir, config, backup); err != nil {
		return fmt.Errorf("%s cannot be restored: %w", name, err)
	}
	view := backupView{name, backup.Cluster, backup.Version, backup.Made}
	return o.Show(cmd, view, func(w io.Writer) {
		fmt.Fprintf(w, "%s can be restored: it has version %d of cluster %s, backed up at %s.\n", view.File, view.Version, view.Cluster, cli.Time(&view.Made))
	})
}

func newRestoreCommand(o *cli.Options, home nodeHome) *cobra.Command {
	flags := &nodeFlags{}
	var l lock
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a cluster from a backup, with this machine as its first node",
		Long: `Create the first node of a cluster from a backup, after all nodes were lost. The configuration,
its history and the certificates come from the backup. The new machines may have different names
and addresses, but the configuration refers to nodes by name in some places, such as the nodes
of a neighbor.

Do this only when the old nodes are gone: an old node that comes back would treat the restored
cluster as its own. Then join the other nodes, with tokens from "pharos token create".`,
		Example: "  pharos restore cluster.age --name n1 --address 10.0.9.2",
		Args:    cli.Args(1, 1, "a FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			config, err := flags.config(cmd, home, o.Dir)
			if err != nil {
				return err
			}
			if err := errors.Join(vacant(o.Dir), hasAddress(config.Address)); err != nil {
				return err
			}
			held := placeHeld(o.Dir)
			backup, err := privileges.AsCaller(func() (*client.Backup, error) { return l.open(cmd, args[0]) })
			if err != nil {
				return err
			}
			if err := home.restore(o.Dir, config, backup); err != nil {
				return err
			}
			o.NoteEvent(cmd, "restore", fmt.Sprintf("version %d of cluster %s", backup.Version, backup.Cluster))
			view := backupView{args[0], backup.Cluster, backup.Version, backup.Made}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "%s is the first node of cluster %s, with version %d of its configuration.\n\n", config.Name, view.Cluster, view.Version)
				tellStart(w, o.Dir, held, held && awaitStart(cmd.Context(), config.Address))
				fmt.Fprintf(w, "\nThen create a token for each other node:\n\npharos token create --dir %s\n", o.Dir)
			})
		},
	}
	flags.add(cmd)
	l.add(cmd, "identity", "a file with the age identity that opens the backup, in place of a passphrase")
	return cmd
}

// restore makes a node in dir from a backup. If it fails, it leaves dir unchanged.
func (h nodeHome) restore(dir string, config nodefile.Config, backup *client.Backup) (err error) {
	fresh := !exists(dir)
	if err := backup.Adopt(dir, config.Name); err != nil {
		return err
	}
	if err := h.write(dir, config); err != nil {
		return errors.Join(err, undo(dir, fresh))
	}
	if err := datadir.BootstrapFrom(dir, backup.State); err != nil {
		return errors.Join(fmt.Errorf("store the cluster's state: %w", err), nodefile.Remove(dir), undo(dir, fresh))
	}
	return nil
}
