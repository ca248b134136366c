package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/duration"
)

// AcceptDays lets the duration flags of cmd and its subcommands take all that duration.Parse does, such as 1d. That
// also applies to values from variables and from the configuration file.
func AcceptDays(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = withDays{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // the help leaves out only this zero for a type that pflag does not know
		}
	})
	for _, c := range cmd.Commands() {
		AcceptDays(c)
	}
}

type withDays struct{ pflag.Value }

func (d withDays) Set(text string) error { return d.Value.Set(duration.Portable(text)) }
