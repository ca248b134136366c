package spi

// RetimerType is the dataflow.Operator.Type of operators whose Runner is a Retimer.
const RetimerType = "watermarks"

// A Retimer is a Runner that decides the watermark of its own output. It is alone in its chain. The
// operators behind it treat each of its subtasks as they treat a subtask of a source, and the watermarks
// of its inputs do not reach them, except for the end of time.
//
// On a restore, every subtask receives the Extra of all former subtasks, concatenated.
type Retimer interface {
	Runner
	// Retime returns where event time stands behind the rows that were sent. It is called between two
	// Steps, and regularly while the result is not idle. in holds Low, High and Idle of the inputs, and
	// supply tells whether rows are queued in them.
	Retime(in EventTime, supply Supply) EventTime
}

// A Ticker is a Runner with processing-time timers. It is the head of its chain.
type Ticker interface {
	Runner
	// NextTick returns the earliest processing time at which Tick may have work, or dataflow.MaxTime.
	NextTick() int64
	// Tick fires the timers that are due at Host.Now, at most budget of them; done is as for Advance.
	// Rows may come between two calls, unless the Runner is paused.
	Tick(budget int) (done bool, err error)
}

// A Releaser is a Runner that holds results back, to emit one for many changes. They are part of no checkpoint, so
// the host lets it release them before each barrier, after the operators before it in its chain.
// One that is Holding when it is opened releases before it gets any other call.
type Releaser interface {
	Runner
	// Holding reports whether Release would emit anything. It is not asked while the Runner is paused.
	Holding() bool
	// Release emits what is held; done is as for Advance. The head of a chain gets no other call until it is done.
	Release() (done bool, err error)
}

// A Buffer is a Releaser without state. It bounds its own memory, none of which Evict can free.
type Buffer interface {
	Releaser
	// Discard frees its files when the attempt has ended.
	Discard()
}

// A Follower is a SourceRunner whose watermark may follow the clock.
type Follower interface {
	SourceRunner
	// Follows reports whether it does. The caller of Watermark must then report every split as Waiting
	// whenever it cannot be sure that the source is caught up.
	Follows() bool
}

// A Spiller is a Host that has a folder on the local disk for temporary files.
type Spiller interface {
	// SpillDir returns that folder, which may not exist yet, or "" for that of the system.
	SpillDir() string
}

// An EpochHost is a Host that knows between which checkpoints its operator is.
type EpochHost interface {
	// Epoch returns that of the last barrier that has passed the subtask.
	Epoch() uint64
}

// A Steerable is a SourceRunner whose Reader may know the watermark better than the rows tell it.
type Steerable interface {
	SourceRunner
	// Steer decides the watermark of the reader's first split until the next call. It may be called only from Poll.
	Steer(Steering)
}

// A Steering is what a Reader knows about the watermark of a split, which never goes back.
type Steering struct {
	On        bool // if not, the watermark follows the rows, including those that were read meanwhile
	Watermark int64
	Idle      bool // the split is idle as soon as it is dry
	NoTimeout bool // the idle timeout of the source does not apply

	// Writers is how many writers of the split run. After one has started, it may hold the watermark back for
	// WriterTimeout microseconds, until its own silent inputs are idle.
	Writers       int
	WriterTimeout int64
}

// FinalWatermark is the watermark of a Steering which says that no row follows in any subtask of the source, once the
// others are idle. Windows close as at the end of the input, but the job keeps running.
const FinalWatermark int64 = 1<<62 - 1

// A Tracer is a Host that can name the source record of the current row in an error, as a Placer describes it.
type Tracer interface {
	// Place returns that description. It is "" unless the previous attempt has failed in the job's code.
	Place() string
	// SetPlace restores it for a row that was held back.
	SetPlace(place string)
}
