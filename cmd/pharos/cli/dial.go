package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/textfile"
	"github.com/pharos-lb/pharos/node/privileges"
)

// Ask calls question with a client of the node that the options name. The time limit is
// --timeout plus allowance.
func (o *Options) Ask(cmd *cobra.Command, allowance time.Duration, question func(context.Context, *client.Client) error) error {
	address, err := o.ControlAddress()
	if err != nil {
		return Advise(err)
	}
	return o.AskAt(cmd, address, allowance, func(ctx context.Context, client *client.Client) error {
		defer func() { // A command that asks again must not wait for the same silent node.
			all := strings.Split(address, ",")
			if i := slices.Index(all, client.Address()); i > 0 {
				o.Address = strings.Join(slices.Concat(all[i:], all[:i]), ",")
			}
		}()
		return question(ctx, client)
	})
}

// Call sends one request to the node that the options name, and passes the answer to show.
func Call[Request, Response any](o *Options, cmd *cobra.Command, method func(*client.Client, context.Context, Request, ...grpc.CallOption) (Response, error), request Request, show func(Response) error) error {
	return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
		answer, err := method(client, ctx, request)
		if err != nil {
			return err
		}
		return show(answer)
	})
}

// Connect returns a client of the node that the options name, for a command without a time limit.
func (o *Options) Connect() (*client.Client, error) {
	address, err := o.ControlAddress()
	if err != nil {
		return nil, Advise(err)
	}
	client, err := o.Dial(address)
	return client, Advise(err)
}

// AskAt is like Ask for the node at a control address.
func (o *Options) AskAt(cmd *cobra.Command, address string, allowance time.Duration, question func(context.Context, *client.Client) error) error {
	client, err := o.Dial(address)
	if err != nil {
		return Advise(err)
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(cmd.Context(), o.Timeout+allowance)
	defer cancel()
	ctx = o.announcing(ctx, cmd)
	o.stale = client.Stale
	defer func() {
		if reason := client.Stale(); reason != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: this output may be out of date: %s\n", reason)
		}
	}()
	return question(ctx, client)
}

// announcing returns a context in which the first change says which cluster it goes to.
func (o *Options) announcing(ctx context.Context, cmd *cobra.Command) context.Context {
	return client.WithNotice(ctx, sync.OnceFunc(func() {
		if o.notice != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "pharos: %s\n", o.notice)
		}
	}))
}

// Stale says why the last answer may be out of date. It is empty if it is not.
func (o *Options) Stale() string {
	if o.stale == nil {
		return ""
	}
	return o.stale()
}

// Dial returns a client that uses the token that the user has named, or the identity in the data
// directory.
func (o *Options) Dial(address string) (*client.Client, error) {
	token, err := o.Token()
	if err != nil {
		return nil, err
	}
	client, err := DialWith(token, o.Dir, address)
	if err == nil && o.Owner != "" {
		client.ActFor(o.Owner)
	}
	return client, err
}

// DialWith returns a client that uses a token or, if that is empty, the identity in a directory.
func DialWith(token, dir, address string) (*client.Client, error) {
	if token == "" {
		return client.DialDir(dir, address, client.Patient)
	}
	return client.DialToken(token, address, client.Patient)
}

// Token returns the token for the API that the user has named. It is empty if there is none.
func (o *Options) Token() (string, error) {
	if o.fromContext || o.err != nil {
		return o.token, o.err
	}
	if o.tokenFile == "" {
		return os.Getenv(tokenVariable), nil
	}
	text, err := boundedfile.ReadFile(o.tokenFile, boundedfile.Small)
	if text = textfile.Decode(text); err == nil && len(bytes.TrimSpace(text)) == 0 {
		err = fmt.Errorf("%s is empty: it must contain a token from \"pharos token create --role\"", o.tokenFile)
	}
	return string(text), err
}

// Advise adds a remedy to the error of a user who may not read the node's files.
func Advise(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf(`%w: run the command as root, or create a certificate for yourself with "pharos operator create" and name its directory with --dir`, err)
}

// withStale adds the field "stale", with the reason why the answer may be out of date, to a
// JSON object. A JSON list has no place for it; standard error always has it.
func (o *Options) withStale(object []byte) []byte {
	whole := bytes.TrimRight(object, "\n")
	fields, ok := bytes.CutSuffix(whole, []byte("\n}"))
	if o.Stale() == "" || !ok || !bytes.HasPrefix(whole, []byte("{")) {
		return object
	}
	reason, _ := json.Marshal(o.stale()) // text
	return slices.Concat(fields, []byte(",\n  \"stale\": "), reason, []byte("\n}\n"))
}

// NoteEvent records what this command has done in the data directory of a node, which no node
// was asked to do.
func (o *Options) NoteEvent(cmd *cobra.Command, action, object string) {
	undo, err := privileges.ActAsOwner(o.Dir)
	if err == nil {
		err = errors.Join(setup.LeaveRecord(o.Dir, action, object), undo())
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: %v\n", err)
	}
}

// AnswerMargin is the time that an answer may take in addition to the requested wait.
const AnswerMargin = 5 * time.Second
