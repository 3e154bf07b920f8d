package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

type siteDrainView struct {
	Moved      bool            `json:"moved"`      // no traffic arrives any more
	Idle       bool            `json:"idle"`       // none arrived during the drain, or just before
	Unfinished int64           `json:"unfinished"` // requests and connections that were still open at the deadline
	LingerTook string          `json:"linger_took"`
	Took       string          `json:"took"`
	ARPVIPs    []string        `json:"arp_vips,omitempty"`
	Unasked    []views.Unasked `json:"unasked,omitempty"`
}

// siteSwitch is the time that a site's drain may need after its deadline: for two changes, and to watch the traffic.
const siteSwitch = 30 * time.Second

// nodeOrSite checks the arguments of a command that takes a node's name or --site. nodeFlags are not for a site.
func nodeOrSite(site *bool, nodeFlags ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if !*site {
			return cli.Args(1, 1, "the NODE's name")(cmd, args)
		}
		if len(args) > 0 {
			return cli.Usage(cmd, "--site is for all nodes of the cluster, and takes no name: remove %q", args[0])
		}
		for _, name := range nodeFlags {
			if cmd.Flags().Changed(name) {
				return cli.Usage(cmd, "--%s cannot be used with --site", name)
			}
		}
		return nil
	}
}

func drainSite(o *cli.Options, cmd *cobra.Command, request *pharosv1.DrainSiteRequest) error {
	return o.Ask(cmd, request.GetDeadline().AsDuration()+siteSwitch, func(ctx context.Context, client *client.Client) error {
		answer, err := client.DrainSite(ctx, request)
		if err != nil {
			return err
		}
		view := siteDrainView{
			Moved: answer.GetMoved(), Idle: answer.GetIdle(), Unfinished: answer.GetUnfinished(), ARPVIPs: answer.GetArpVips(), Unasked: views.UnaskedOf(answer.GetUnasked()),
			LingerTook: cli.Duration(answer.GetLingerTook().AsDuration()), Took: cli.Duration(answer.GetTook().AsDuration()),
		}
		switch err := o.Show(cmd, view, view.text); {
		case err != nil:
			return err
		case !view.Moved:
			return errors.New(`traffic still arrives, and the site keeps serving it: check that another site is healthy and that the routers obey the ranks, then run the command again, or run "pharos undrain --site"`)
		case len(view.Unasked) > 0:
			return errors.New("a node may have kept its rank, and would then get all the traffic: repair or stop it, and run the command again")
		}
		return nil
	})
}

func (v siteDrainView) text(w io.Writer) {
	fmt.Fprintf(w, "The site gave clients %s to finish, and now announces its VIPs with the rank \"drained\".\n", v.LingerTook)
	if v.Unfinished > 0 {
		fmt.Fprintf(w, "Requests and connections that were still open: %d. They break when the routers choose another site.\n", v.Unfinished)
	}
	switch {
	case len(v.Unasked) > 0:
		views.PrintUnasked(w, v.Unasked)
	case v.Idle:
		fmt.Fprintln(w, "No traffic arrives. None arrived in the second before the drain either, so it is not known whether another site serves the VIPs.")
	case v.Moved:
		fmt.Fprintf(w, "No traffic arrives any more. The drain took %s.\n", v.Took)
	}
	if len(v.ARPVIPs) > 0 {
		fmt.Fprintf(w, "VIPs in ARP mode are not affected: %s.\n", cli.List(v.ARPVIPs))
	}
}

func undrainSite(o *cli.Options, cmd *cobra.Command, comment string) error {
	return cli.Call(o, cmd, (*client.Client).UndrainSite, &pharosv1.UndrainSiteRequest{Comment: comment}, func(answer *pharosv1.UndrainSiteResponse) error {
		view := struct {
			WasDrained bool `json:"was_drained"`
		}{answer.GetWasDrained()}
		return o.Show(cmd, view, func(w io.Writer) {
			if !view.WasDrained {
				fmt.Fprintln(w, "The site was not drained.")
				return
			}
			fmt.Fprintln(w, `The site is no longer drained. "pharos status" shows the ranks of its VIPs.`)
		})
	})
}
