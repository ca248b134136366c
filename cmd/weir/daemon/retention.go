package main

import (
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/node"
)

// runRetention says how much of the run history a cluster keeps.
type runRetention struct {
	age   cli.Span
	bytes node.ByteSize
}

func (k *runRetention) flags(f *pflag.FlagSet) {
	f.Var(&k.age, "keep-runs", "how long ended DAG runs and their logs stay in the run history (default 90d)")
	f.Var(&k.bytes, "keep-runs-bytes", "size of the run history with its logs, beyond which the oldest runs are deleted (default 10GiB)")
}
