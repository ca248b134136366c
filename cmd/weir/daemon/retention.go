package daemon

import (
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
)

// RunRetention says how much of the run history a cluster keeps.
type RunRetention struct {
	Age   cli.Span
	Bytes memtune.ByteSize
}

// AddFlags adds --keep-runs and --keep-runs-bytes.
func (k *RunRetention) AddFlags(f *pflag.FlagSet) {
	f.Var(&k.Age, "keep-runs", "how long ended DAG runs and their logs stay in the run history (default 90d)")
	f.Var(&k.Bytes, "keep-runs-bytes", "size of the run history with its logs, beyond which the oldest runs are deleted (default 10GiB)")
}
