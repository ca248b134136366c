package node

import "github.com/weirstream/weir/internal/memtune"

// ByteSize is memtune.ByteSize.
type ByteSize = memtune.ByteSize

// The functions of package memtune, for callers that do not import it yet.
var (
	DefaultStateBudget = memtune.DefaultStateBudget
	CheckStateBudget   = memtune.CheckStateBudget
	CheckJobLimits     = memtune.CheckJobLimits
	SmallStateBudget   = memtune.SmallStateBudget
	TuneMemory         = memtune.TuneMemory
	TuneSmall          = memtune.TuneSmall
	ForgetProgram      = memtune.ForgetProgram
)
