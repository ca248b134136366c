package dag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
)

func assetsCommand(c *client.Conn) *cobra.Command {
	var emit bool
	var extra string
	cmd := &cobra.Command{
		Use: "assets [ASSET]", Short: "List assets or their events, or create an event", Args: cobra.MaximumNArgs(1),
		Long: `Lists the assets of all DAGs with the tasks that produce them and the DAGs that wait for them. With
the name or the URI of an asset, it lists the events of that asset.`,
		Example: `  weir dag assets
  weir dag assets orders --emit --extra '{"rows": 120}'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if emit && len(args) == 0 || extra != "" && !emit {
				return errors.New("to create an event, give an asset and --emit")
			}
			object, err := jsonObjectFlag("extra", extra)
			if err != nil {
				return err
			}
			all, err := c.API.Assets(cmd.Context())
			if err != nil {
				return err
			}
			if len(args) == 0 {
				return c.Print(all, func(w io.Writer) { printAssets(w, all.Assets) })
			}
			named := slices.DeleteFunc(all.Assets, func(a api.AssetInfo) bool { return a.Name != args[0] && a.URI != args[0] })
			if len(named) != 1 {
				return fmt.Errorf("%d assets have the name or URI %q: weir dag assets shows all assets", len(named), args[0])
			}
			if !emit {
				return listAssetEvents(cmd.Context(), c, named[0])
			}
			event, err := c.API.CreateAssetEvent(cmd.Context(), api.AssetEventRequest{Name: named[0].Name, URI: named[0].URI, Extra: object})
			return c.Done(err, "event %d of %s is recorded", event.ID, event.Asset)
		},
	}
	cmd.Flags().BoolVar(&emit, "emit", false, "create an event of the asset, which may start runs")
	cmd.Flags().StringVar(&extra, "extra", "", "JSON object to attach to the new event")
	return cmd
}

func printAssets(w io.Writer, assets []api.AssetInfo) {
	list := func(names ...string) string { return cmp.Or(strings.Join(names, ", "), "-") }
	fmt.Fprintln(w, "ASSET\tURI\tPRODUCERS\tCONSUMERS\tUPDATED\t")
	for _, a := range assets {
		consumers, updated := slices.Clone(a.Consumers), "-"
		for i, dag := range consumers {
			if n := a.Queued[dag]; n > 0 {
				consumers[i] = fmt.Sprintf("%s (%d queued)", dag, n)
			}
		}
		if !a.Updated.IsZero() {
			updated = a.Updated.Local().Format(time.DateTime)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t\n", list(a.Name), list(a.URI), list(a.Producers...), list(consumers...), updated)
	}
}

func listAssetEvents(ctx context.Context, c *client.Conn, a api.AssetInfo) error {
	all, err := c.API.AssetEvents(ctx, api.AssetEventParams{Name: a.Name, URI: a.URI})
	if err != nil {
		return err
	}
	return c.Print(all, func(w io.Writer) {
		fmt.Fprintln(w, "EVENT\tTIME\tDAG\tTASK\tEXTRA\t")
		for _, e := range all.Events {
			fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t\n", e.ID, e.Time.Local().Format(time.DateTime), cmp.Or(e.DAG, "-"), cmp.Or(e.Task, "-"), cmp.Or(string(e.Extra), "-"))
		}
	})
}
