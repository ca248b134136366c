package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/secret"
)

// ForgetUsage is the help of the flag --forget.
const ForgetUsage = "names of parameters whose earlier values are discarded, so that the new version uses its defaults"

// AddLoseHistory gives cmd the flag --lose-history.
func AddLoseHistory(cmd *cobra.Command, tables *[]string) {
	cmd.Flags().StringSliceVar(tables, "lose-history", nil,
		"tables and views that may be rebuilt without the rows whose input can no longer be read")
}

// KeptParameters names the parameters that a job has with other values than a command implies, or returns "".
// It does not show the values, which may be confidential.
func KeptParameters(has, implied map[string]string) string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(has)) {
		if value, ok := implied[name]; !ok || value != has[name] && !strings.Contains(has[name], secret.Redacted) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("keeps the value last given for %s (--forget NAME restores the default)", strings.Join(names, ", "))
}
