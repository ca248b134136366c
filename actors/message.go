package actors

import (
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// A message is sent to a subtaskActor. This file defines them, except for sampleRequest. Messages never leave their
// process or their attempt. So none is lost while the attempt runs, and those of one sender keep their order. Once the
// attempt has failed or is stopped, all are dropped. "Background" is a goroutine that does blocking work for the actor.
//
//	message           from                  answer
//	opened            background            Events.Ready, unless the subtask is a standby
//	storeOpened       background            Events.CaughtUp
//	confirmed         worker                sinksOpened
//	sinksOpened       background            Events.Ready
//	writersStarted    background            none; rows start to flow
//	order             worker                for a trigger, Events.Acked or Events.Declined
//	clockOrder        worker                none
//	probe             worker                Events.Probed
//	sampleRequest     worker                a Sample in a later Snapshot
//	*items            upstream subtask      *credit, when enough was consumed
//	*remoteFrame      another worker        the same, as a frame
//	*credit           downstream subtask    none
//	stateWritten      background            none
//	sinkPrepared      a sink's writer       none
//	callReturned      background            none
//	wake              a connector, a timer  none; a turn runs
//	backgroundFailed  background            Events.Failed
//	turn              the actor itself      none
type message interface{ subtaskMessage() }

type (
	// opened carries the machine's configuration, with the store, operators and connectors that were opened.
	opened struct {
		cfg subtask.Config
		openMode
	}
	// storeOpened carries the store of a subtask that Attempt.Await has opened without one.
	storeOpened struct{ store Store }
	// confirmed tells a standby subtask that its attempt takes over, and from which checkpoint.
	confirmed struct{ from Restored }
	// sinksOpened carries the sinks of a standby subtask.
	sinksOpened struct{ ops []subtask.Op }
	// writersStarted reports that the writers of all sinks of the subtask have started.
	writersStarted struct{}
	// order is a command of the job manager.
	order struct {
		kind  orderKind
		epoch dataflow.Epoch
	}
	// clockOrder carries the job's clock for an epoch. It comes before that epoch's trigger.
	clockOrder struct {
		epoch dataflow.Epoch
		clock dataflow.Clock
	}
	// probe asks whether the subtask needs a checkpoint.
	probe control.Probe
	// items is what a local sender has put on one channel during a turn. The receiver returns it to Runtime.itemsPool.
	items struct {
		in    int // the index of the receiver's input channel
		items []channel.Item
	}
	// remoteFrame is an item from another worker, or a fragment of one.
	remoteFrame struct {
		in int
		f  frame.Frame // the receiver owns and frees its payload
	}
	// credit comes from the receiver of an output channel.
	credit struct {
		out int
		channel.Credit
	}
	// stateWritten reports that Store.WriteEpoch has returned.
	stateWritten struct{ err error }
	// callReturned reports that an operator's asynchronous call has returned.
	callReturned struct {
		op       int
		callback func()
	}
	// sinkPrepared carries the output that a sink has prepared for an epoch.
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

// An orderKind is named after the method of Attempt that sends it.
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
