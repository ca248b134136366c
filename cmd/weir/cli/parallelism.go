package cli

import (
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/model"
)

// AddParallelism adds the flag --parallelism, which sets either fixed or auto.
func AddParallelism(f *pflag.FlagSet, fixed *int, auto **model.Autoscale, value int, usage string) {
	*fixed = value
	usage += "; a `number`, or auto or auto:MIN-MAX to follow the load"
	f.VarP(model.ParallelismFlag{Fixed: fixed, Auto: auto}, "parallelism", "p", usage)
}

// AddFromLastCheckpoint adds the flag --from-last-checkpoint.
func AddFromLastCheckpoint(f *pflag.FlagSet, to *bool) {
	f.BoolVar(to, "from-last-checkpoint", false,
		"if a job's checkpoint stalls for 30s, continue from its last completed one, as after a failure")
}
