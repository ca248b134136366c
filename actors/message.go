package actors

import (
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// Messages of the subtask actor. They stay inside one attempt of one process, so
// none is lost while the attempt lives; once it is stopped all are dropped.
//
//	message   from                answer
//	opened    background          Events.Ready
//	arrived   background          Events.CaughtUp
//	confirmed worker              attached
//	attached  background          Events.Ready
//	started   background          none: rows flow
//	order     worker              Events.Acked, Declined, Ended
//	probe     worker              Events.Probed
//	sample    worker              a Snapshot has it
//	*items    upstream subtask    *credit, when half a window was consumed
//	*framed   a link's reader     *credit, as a frame
//	*credit   downstream subtask  none
//	written   background          none
//	prepared  a sink, anywhere    none
//	returned  background          none
//	wake      a driver, the clock none: a turn runs
//	died      background          Events.Failed
//	turn      the actor itself    none
type message interface{ subtaskMessage() }

type (
	// opened brings what was opened in the background.
	opened struct {
		cfg subtask.Config
		openMode
	}
	// storeOpened brings the store of one that awaits key groups.
	storeOpened struct{ store Store }
	// confirmed tells one that runs ahead that it goes on, and from which checkpoint.
	confirmed struct{ from Restored }
	// sinksOpened brings its sinks.
	sinksOpened struct{ ops []subtask.Op }
	// writersStarted tells that the writers of the sinks are.
	writersStarted struct{}
	// order is a word of the job manager.
	order struct {
		kind  orderKind
		epoch dataflow.Epoch
	}
	// clockOrder comes before the trigger of its epoch.
	clockOrder struct {
		epoch dataflow.Epoch
		clock dataflow.Clock
	}
	// probe asks whether the subtask needs a checkpoint.
	probe control.Probe
	// items are what one turn of a sender put on one channel. Pooled.
	items struct {
		in    int
		items []channel.Item
	}
	// remoteFrame is an item, or part of one, from another worker.
	remoteFrame struct {
		in int
		f  frame.Frame // its payload is its own
	}
	// credit came back from the receiver of an output channel.
	credit struct {
		out int
		channel.Credit
	}
	stateWritten struct{ err error }
	callReturned struct { // a call of an operator came back
		op       int
		callback func()
	}
	sinkPrepared struct {
		op    int
		epoch dataflow.Epoch
		p     spi.Prepared
		err   error
	}
	wake             struct{}
	backgroundFailed struct {
		op  dataflow.OperatorID
		err error
	}
	turn struct{}
)

func (opened) subtaskMessage()           {}
func (storeOpened) subtaskMessage()      {}
func (confirmed) subtaskMessage()        {}
func (sinksOpened) subtaskMessage()      {}
func (writersStarted) subtaskMessage()   {}
func (probe) subtaskMessage()            {}
func (order) subtaskMessage()            {}
func (clockOrder) subtaskMessage()       {}
func (*items) subtaskMessage()           {}
func (*remoteFrame) subtaskMessage()     {}
func (*credit) subtaskMessage()          {}
func (stateWritten) subtaskMessage()     {}
func (sinkPrepared) subtaskMessage()     {}
func (callReturned) subtaskMessage()     {}
func (wake) subtaskMessage()             {}
func (backgroundFailed) subtaskMessage() {}
func (turn) subtaskMessage()             {}

// orderKind is what the job manager orders.
type orderKind uint8

const (
	orderStart orderKind = iota + 1
	orderLeave
	orderMove
	orderFlushWriters
	orderFlushQueues
	orderTrigger
	orderAbort
	orderComplete
	orderFinish
)
