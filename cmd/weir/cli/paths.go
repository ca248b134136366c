package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/dataflow"
)

// localFlags are the string flags that never take a URL, in any command. Most name a file or a folder that the
// command creates.
var localFlags = []string{"cpuprofile", "cursor", "dir", "dump", "log", "memprofile", "output", "secrets", "state", "to"}

// RefuseURLs makes the flags of cmd and its subcommands refuse a URL where they expect a local path. The check also
// applies to values from variables and from the configuration file.
func RefuseURLs(cmd *cobra.Command) {
	guard := func(f *pflag.Flag) {
		if f.Value.Type() == "string" && slices.Contains(localFlags, f.Name) {
			f.Value = localPath{f.Value}
		}
	}
	cmd.Flags().VisitAll(guard)
	cmd.PersistentFlags().VisitAll(guard)
	for _, c := range cmd.Commands() {
		RefuseURLs(c)
	}
}

type localPath struct{ pflag.Value }

func (p localPath) Set(text string) error {
	if err := dataflow.CheckLocalPath(text); err != nil {
		return err
	}
	return p.Value.Set(text)
}

// WithoutOptions returns a URI without its options, which may hold secrets.
func WithoutOptions(uri string) string {
	if at, _, ok := strings.Cut(uri, "?"); ok && strings.Contains(at, "://") {
		return at
	}
	return uri
}
