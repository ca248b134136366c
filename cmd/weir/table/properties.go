package table

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func propertiesCommand() *cobra.Command {
	var f flags
	var set, unset []string
	cmd := change("properties TABLE [--set key=value] [--unset key]", "Show or change table properties", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		props, err := parseProperties(set)
		if err != nil {
			return nil, "", err
		}
		for _, k := range unset {
			props[k] = nil
		}
		s := t.Latest()
		if len(props) > 0 {
			if s, err = t.SetProperties(ctx, props); err != nil {
				return nil, "", err
			}
		}
		conf := s.Info().Properties
		lines := []string{fmt.Sprintf("version %d", s.Version())}
		for _, k := range slices.Sorted(maps.Keys(conf)) {
			lines = append(lines, k+" = "+conf[k])
		}
		return conf, strings.Join(lines, "\n"), nil
	})
	cmd.Flags().StringArrayVar(&set, "set", nil, "property to set, as KEY=VALUE; may be repeated")
	cmd.Flags().StringArrayVar(&unset, "unset", nil, "property to remove; may be repeated")
	cmd.Long = `Shows the properties of a table, or changes them with --set and --unset.`
	cmd.Example = `  weir table properties lake/orders
  weir table properties lake/orders --set delta.enableChangeDataFeed=true`
	return cmd
}

func parseProperties(props []string) (map[string]*string, error) {
	out := map[string]*string{}
	for _, p := range props {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return nil, fmt.Errorf("%q is not key=value", p)
		}
		out[k] = &v
	}
	return out, nil
}
