// Package control holds the messages between a job manager and its task
// managers, and their encoding.
//
// The set is closed: types has them all. A message is a plain value that its receiver owns; it may
// arrive twice or late, and receivers compare Attempt first and drop what is
// stale. In one process messages are handed over as values; between processes
// Encode and Decode carry them (JSON: control traffic is a few messages a
// second).
package control

import (
	"encoding/json"
	"reflect"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// Message is a control message.
//
//	message       from  answer              if lost
//	Prepare       JM    Prepared            repeated
//	Deploy        JM    Ready or Failed     attempt fails at its deadline
//	Deploy Beside JM    Running or Failed   repeated
//	Deploy Takes  JM    Halted or Failed    repeated
//	Cut           both  none                Acked, or the Deploy that confirms, says it too
//	Start         JM    none                a Trigger says it too
//	Start As      JM    none                repeated while those are said to have failed
//	Trigger       JM    Acked or Declined   epoch times out
//	Probe         JM    Probed              the checkpoint is taken
//	Abort         JM    none                freeze is closed at the next epoch
//	Complete      JM    none                the next Trigger or Probe says it too
//	Commit        JM    Committed           repeated
//	Finished      JM    none                transactional ids stay taken until the next
//	Drain         JM    Ended               repeated
//	Cancel        JM    Stopped             repeated
//	Halt          JM    Halted              repeated
//	Resume        JM    Resumed or Failed   repeated
//	Halted        TM    Resume              Halt is repeated
//	Resumed       TM    Start               Resume is repeated
//	Prepared      TM    none                Prepare is repeated
//	Ready         TM    Start               attempt fails at its deadline
//	CaughtUp      TM    none                the first epoch is put off for longer
//	Acked         TM    none                epoch times out
//	Probed        TM    none                the checkpoint is taken
//	Declined      TM    none                epoch times out
//	Committed     TM    Finished            Commit is repeated
//	CommitFailed  TM    none                the next failure says it too
//	Failed        TM    Cancel              repeated with every report
//	Ended         TM    none                repeated with every report
//	Stopped       TM    none                attempt is taken for stopped at its deadline
//	Running       TM    none, or Cancel     attempt is deployed anew
//	Report        TM    none                the next one comes in a second
//	Notice        JM    none                repeated after a Report that shows it
//	TablesChanged TM    none                the next Report says it too
//	RunTask       JM    TaskEnded           repeated
//	EndTask       JM    none                the node remembers the task for longer
//	TaskEnded     TM    EndTask             RunTask is repeated
//	FlushLog      JM    Diagnosis           the user is told that the node does not answer
//	TakeProfiles  JM    Diagnosis           likewise
//	Search        JM    Diagnosis           another node is asked, or the erasure is not proved
//	Query         JM    Diagnosis           the user is told that the node was lost
//	Diagnosis     TM    none                likewise
type Message interface {
	Target() To // every message begins with one
	message()
}

// To says which part of which attempt a message is for, or from.
type To struct {
	Job     dataflow.JobID   `json:"job"`
	Attempt dataflow.Attempt `json:"attempt"`
	// Node runs that part. Where one runs them all it has no name.
	Node string `json:"node,omitempty"`
	// Term is that of the job manager that speaks, on the way to a node: one that has heard
	// a newer one drops what the older says. Answers have none.
	Term dataflow.Term `json:"term,omitempty"`
}

// Target returns t.
func (t To) Target() To { return t }

func (To) message() {}

// A Peer is a node that runs subtasks of an attempt.
type Peer struct {
	Node     string               `json:"node"`
	Address  string               `json:"address,omitempty"` // where it takes rows; whoever carries the message knows it
	Subtasks []dataflow.SubtaskID `json:"subtasks"`
}

// Beside is the attempt that another one has a head start on.
type Beside struct {
	Attempt dataflow.Attempt `json:"attempt"`
	Plan    dataflow.Plan    `json:"plan"`
	Epoch   dataflow.Epoch   `json:"epoch,omitempty"` // its checkpoint that the parts of the Deploy are of
	Heirs   []Heir           `json:"heirs,omitempty"` // of all nodes; none: no key group stays
}

// An Heir is a keyed subtask that goes on with the memory of one of the attempt before, on the same node.
type Heir struct {
	Subtask dataflow.SubtaskID `json:"subtask"`
	Of      dataflow.SubtaskID `json:"of"`
}

// Regions are the subtasks of a plan that restart together. There are none where all do, and from
// workers that cannot take a Deploy with Takes.
type Regions [][]dataflow.SubtaskID

// The messages.
type (
	// Deploy brings up subtasks of one attempt.
	Deploy struct {
		To
		Pipeline  dataflow.Pipeline    `json:"pipeline"`
		Term      dataflow.Term        `json:"term"`
		Pack      string               `json:"pack"` // path or hash of the pack
		Params    map[string]string    `json:"params,omitempty"`
		Settings  map[string]string    `json:"settings,omitempty"` // the job's own connections, for MergeSettings
		Plan      dataflow.Plan        `json:"plan"`
		States    []dataflow.StateInfo `json:"states,omitempty"`
		Subtasks  []dataflow.SubtaskID `json:"subtasks"`             // those for the receiver
		LastEpoch dataflow.Epoch       `json:"last_epoch,omitempty"` // newest ever opened
		Abandoned dataflow.Epoch       `json:"abandoned,omitempty"`  // see spi.Env
		Restored  dataflow.Epoch       `json:"restored,omitempty"`   // 0: fresh start
		Parts     []dataflow.Part      `json:"parts,omitempty"`      // all of the restored manifest
		Trace     bool                 `json:"trace,omitempty"`      // the job's code failed before: it is to say at which record
		Peers     []Peer               `json:"peers,omitempty"`      // every node of the attempt, the receiver too; none where one runs them all
		Log       string               `json:"log,omitempty"`        // folder of the store for the job's log
		// Beside gives the attempt a head start on the one that runs: Parts are of a checkpoint before
		// its last one, whose parts follow as Cuts. It may be said again with those of a later one.
		// No sink is opened until a Deploy Confirms.
		Beside   *Beside `json:"beside,omitempty"`
		Confirms bool    `json:"confirms,omitempty"` // the attempt is here already
		Kept     []Kept  `json:"kept,omitempty"`     // files before those of each of Parts, which the head start holds
		// Takes gives the node subtasks of an attempt that runs, whose process is gone. Subtasks are all that
		// it has from now on. It stands for this Halt, which names the new ones among others.
		Takes   *Halt   `json:"takes,omitempty"`
		Regions Regions `json:"regions,omitempty"` // with Takes, as Ready said
		Records Records `json:"records,omitzero"`
		// Periodic is spi.Env.PeriodicCheckpoints.
		Periodic bool `json:"periodic,omitempty"`
		// Clock is the dataflow.Clock, in microseconds, of subtasks that restore none.
		Clock int64 `json:"clock_us,omitempty"`
		// Targets names the sources that wait for a Trigger.
		Targets progress.Targets `json:"targets,omitempty"`
	}
	// Cut brings a part of the epoch of a Last Trigger, from the attempt that ends to the job manager
	// and from there to every node of the one with a head start. Files may be on the disk of
	// their node alone, and what sinks prepared may be missing.
	Cut struct {
		To
		Epoch dataflow.Epoch `json:"epoch"`
		Part  dataflow.Part  `json:"part"`
		Kept  Kept           `json:"kept,omitzero"` // files before those of Part
		// Passed says that the barrier of a Trigger that Moves has, and no more: Part has no files yet.
		// Speed is how many rows a second the subtask could take.
		Passed bool    `json:"passed,omitempty"`
		Speed  float64 `json:"speed,omitempty"`
	}
	// Prepare names an attempt that may be deployed soon, while another one runs: its code is
	// loaded, and files of Parts, which are those of the newest checkpoint, are fetched that
	// this node lacks, but no subtask begins. Who is not asked again for PreparedFor forgets
	// it. A Deploy needs none before it, only longer.
	Prepare struct {
		Deploy
		Probe bool `json:"probe,omitempty"` // its code is new: also what it reads and writes is looked at
		Stays bool `json:"stays,omitempty"` // it has an Heir here, and so is to run in the process that the job has

		Unprobed []dataflow.OperatorID `json:"unprobed,omitempty"` // their datasets have yet to be created or altered
	}
	// Start lets sources run. With Sample, it asks for
	// rows of an attempt that runs; a Report has them.
	Start struct {
		To
		Sample *Sample          `json:"sample,omitempty"`
		As     dataflow.Attempt `json:"as,omitempty"` // it is for the subtasks of the Resume with this number
	}
	// Trigger starts an epoch. It carries the newest complete one, for the word of
	// that may have been lost.
	Trigger struct {
		To
		Epoch    dataflow.Epoch `json:"epoch"`
		Complete dataflow.Epoch `json:"complete,omitempty"`
		Last     bool           `json:"last,omitempty"`     // an attempt with a head start waits for its parts
		Moves    bool           `json:"moves,omitempty"`    // and has heirs, so that this one cannot go on behind the epoch
		Followed bool           `json:"followed,omitempty"` // one may follow: until the next Trigger files are only added to
		Since    dataflow.Epoch `json:"since,omitempty"`    // it holds this checkpoint, whose files a Cut may leave out
		Flush    uint8          `json:"flush,omitempty"`    // an spi.Flush
		Clock    dataflow.Clock `json:"clock,omitzero"`
		// Targets are the versions up to which governed sources read before their barrier.
		Targets progress.Targets `json:"targets,omitempty"`
	}
	// Abort gives an epoch up.
	Abort struct {
		To
		Epoch  dataflow.Epoch `json:"epoch"`
		Reason string         `json:"reason"`
	}
	// Complete says that an epoch is complete.
	Complete struct {
		To
		Epoch dataflow.Epoch `json:"epoch"`
	}
	// Commit asks the committer of a sink to make an epoch visible.
	Commit struct {
		To
		Epoch   dataflow.Epoch          `json:"epoch"`
		Sink    dataflow.OperatorID     `json:"sink"`
		Handles []dataflow.CommitHandle `json:"handles"`
	}
	// Finished says that every sink has committed an epoch.
	Finished struct {
		To
		Epoch dataflow.Epoch `json:"epoch"`
	}
	// Drain ends all sources as if their input had ended. It repeats the Targets of the newest Epoch, whose
	// Trigger may have reached only some nodes.
	Drain struct {
		To
		Epoch   dataflow.Epoch   `json:"epoch,omitempty"`
		Targets progress.Targets `json:"targets,omitempty"`
	}
	// Cancel stops an attempt at once; nothing more is prepared or committed.
	Cancel struct {
		To
		Final bool `json:"final,omitempty"` // no attempt of the job follows here: local copies may go
	}

	// Halt closes the subtasks of some regions, while the attempt goes on. As is the number of an attempt
	// that the log has kept for them.
	Halt struct {
		To
		As       dataflow.Attempt     `json:"as"`
		Subtasks []dataflow.SubtaskID `json:"subtasks"` // of all nodes
	}
	// Resume opens the subtasks of a Halt again. Its fields are those of a Deploy.
	Resume struct {
		To
		As        dataflow.Attempt `json:"as"`
		LastEpoch dataflow.Epoch   `json:"last_epoch,omitempty"`
		Restored  dataflow.Epoch   `json:"restored,omitempty"`
		Parts     []dataflow.Part  `json:"parts,omitempty"`
		Trace     bool             `json:"trace,omitempty"`
		Peers     []Peer           `json:"peers,omitempty"` // as they are now
		Records   Records          `json:"records,omitzero"`
	}

	// Halted answers Halt: nothing of those subtasks is left here.
	Halted struct {
		To
		As dataflow.Attempt `json:"as"`
	}
	// Resumed answers Resume: they are restored.
	Resumed struct {
		To
		As dataflow.Attempt `json:"as"`
	}
	// Prepared answers Prepare. Refused says why the attempt could not begin here.
	Prepared struct {
		To
		Refused string `json:"refused,omitempty"`
		Unfit   bool   `json:"unfit,omitempty"` // that is so of this node, and may not be of another one
		Ahead   bool   `json:"ahead,omitempty"` // it can have a head start here
		Moves   bool   `json:"moves,omitempty"` // and one with heirs
	}
	// Ready says that all subtasks of a Deploy are restored. States has the numbers
	// and schemas as this job version compiled them, Notes what connectors found otherwise
	// than the checkpoint had it.
	Ready struct {
		To
		States  []dataflow.StateInfo `json:"states,omitempty"`
		Notes   []string             `json:"notes,omitempty"`
		Regions Regions              `json:"regions,omitempty"`
		Moves   bool                 `json:"moves,omitempty"`  // its subtasks can have heirs
		Behind  bool                 `json:"behind,omitempty"` // rows of key groups that moved wait still: CaughtUp follows
	}
	// CaughtUp says that none does any more.
	CaughtUp struct{ To }
	// Acked brings a durable part.
	Acked struct {
		To
		Epoch  dataflow.Epoch `json:"epoch"`
		Part   dataflow.Part  `json:"part"`
		Allows Allowance      `json:"allows,omitempty"`
	}
	// Declined says why a subtask takes no part in an epoch.
	Declined struct {
		To
		Epoch   dataflow.Epoch     `json:"epoch"`
		Subtask dataflow.SubtaskID `json:"subtask"`
		Reason  string             `json:"reason"`
		// StillOpen says that the cause is dataflow.ErrStillOpen.
		StillOpen bool `json:"still_open"`
	}
	// Committed answers Commit.
	Committed struct {
		To
		Epoch  dataflow.Epoch      `json:"epoch"`
		Sink   dataflow.OperatorID `json:"sink"`
		Result string              `json:"result,omitempty"`
		// Bypassed is what spi.Failover reports.
		Bypassed int `json:"bypassed"`
	}
	// CommitFailed says that a commit failed and is tried again.
	CommitFailed struct {
		To
		Epoch  dataflow.Epoch      `json:"epoch"`
		Sink   dataflow.OperatorID `json:"sink"`
		Tries  int                 `json:"tries"` // failures of this attempt
		Reason string              `json:"reason"`
	}
	// Failed says that the attempt cannot go on. Stop: no restart can cure it.
	Failed struct {
		To
		Subtask dataflow.SubtaskID `json:"subtask"`
		Reason  string             `json:"reason"`
		Stop    bool               `json:"stop,omitempty"`
		Code    bool               `json:"code,omitempty"`    // of the job itself
		Corrupt string             `json:"corrupt,omitempty"` // object of the restored checkpoint that cannot be trusted
		Unfit   bool               `json:"unfit,omitempty"`   // the node could not start the job's code, which another one may
		Apart   string             `json:"apart,omitempty"`   // the node to which the connection for rows is lost
		Gone    bool               `json:"gone,omitempty"`    // the job's process on the node has ended
		Moved   bool               `json:"moved,omitempty"`   // it was to go on behind a Trigger that Moves, which is no fault of the job's
		// Region, if there is one, are the subtasks of all nodes that have to restart; the others can go on.
		// As is the number of the Resume that opened them, 0 if none did.
		Region []dataflow.SubtaskID `json:"region,omitempty"`
		As     dataflow.Attempt     `json:"as,omitempty"`
	}
	// Ended says that a subtask processed the end of its inputs, or that only its sinks wait
	// for an epoch still.
	Ended struct {
		To
		Subtask dataflow.SubtaskID `json:"subtask"`
		Waits   bool               `json:"waits,omitempty"`
		As      dataflow.Attempt   `json:"as,omitempty"` // as in Failed
	}
	// Stopped answers Cancel, and follows Failed when everything is released.
	Stopped struct{ To }
	// Running tells a job manager that did not deploy them which subtasks run here.
	Running struct {
		To
		Subtasks []dataflow.SubtaskID `json:"subtasks"`
		Restored dataflow.Epoch       `json:"restored,omitempty"` // as Deploy said
		Started  bool                 `json:"started,omitempty"`  // rows flow
		Poised   bool                 `json:"poised,omitempty"`   // it has a head start and is ready for rows; said until it is confirmed
		Holds    dataflow.Epoch       `json:"holds,omitempty"`    // with the state of this checkpoint
		Regions  Regions              `json:"regions,omitempty"`  // as Ready said
	}
	// Report is the attempt's metrics, for people.
	Report struct {
		To
		At        time.Time        `json:"at"`
		Operators []OperatorReport `json:"operators"`
		Edges     []EdgeReport     `json:"edges"`
		Samples   []Sample         `json:"samples,omitempty"`
		// Next, unless it is 0, is how long the node may now stay silent while nothing changes.
		Next time.Duration `json:"next,omitempty"`

		// The requests to object stores since the previous report, as objstore.Counter has them.
		StoreWrites int64   `json:"store_writes,omitempty"`
		StoreReads  int64   `json:"store_reads,omitempty"`
		Tables      *Tables `json:"tables,omitempty"`
	}
)

// What follows is of scheduled tasks. The Job of its To names one process, and no other ever.
type (
	// RunTask starts a process, once. A node that has it says again how it ended.
	RunTask struct {
		To
		Command []string          `json:"command"`
		Env     map[string]string `json:"env,omitempty"`   // values may name secrets
		Files   map[string]string `json:"files,omitempty"` // hashes of objects, by name
		Results json.RawMessage   `json:"results,omitempty"`
		Timeout time.Duration     `json:"timeout_ns,omitempty"` // 0: none
		Log     string            `json:"log"`                  // folder of the store for what it prints
		Bundle  string            `json:"bundle,omitempty"`     // as schedule.DAG has it
		Try     json.RawMessage   `json:"try,omitempty"`        // a schedule.Try, if the Airflow package runs the task
	}
	// EndTask forgets a process, and kills it if it runs.
	EndTask struct{ To }
	// TaskEnded says how a process ended.
	TaskEnded struct {
		To
		Exit   int             `json:"exit,omitempty"`   // -1: it never began, or was killed
		Reason string          `json:"reason,omitempty"` // why, or its last line where it failed
		Answer json.RawMessage `json:"answer,omitempty"`
	}
)

// Local reports whether a failure is of its subtask or its connections, so that it may go away when its region restarts.
func (f Failed) Local() bool { return !f.Stop && !f.Unfit && !f.Moved && f.Corrupt == "" }

// PreparedFor is how long a node stays prepared for an attempt after it was asked last.
const PreparedFor = 30 * time.Second

// Number tells a Deploy from those of the job before it: it is higher.
func (d Deploy) Number() dataflow.Attempt {
	if d.Takes != nil {
		return d.Takes.As
	}
	return d.Attempt
}

// Keyed counts the subtasks of d that own key groups.
func (d Deploy) Keyed() (n int) {
	for _, s := range d.Subtasks {
		if d.Plan.Groups(s).Len() > 0 {
			n++
		}
	}
	return n
}

// A Sample is some of the rows that leave an output port of an operator.
type Sample struct {
	ID       int64               `json:"id"`
	Operator dataflow.OperatorID `json:"operator,omitempty"`
	Port     int                 `json:"port,omitempty"`
	Rows     []string            `json:"rows,omitempty"` // in the answer
}

// OperatorReport is what one subtask says of one operator.
type OperatorReport struct {
	Operator  dataflow.OperatorID `json:"operator"`
	Subtask   dataflow.SubtaskID  `json:"subtask"`
	In        int64               `json:"rows_in"`
	Out       int64               `json:"rows_out"`
	Waiting   int64               `json:"rows_waiting,omitempty"` // made by the operator before it in the chain, and not taken
	Watermark int64               `json:"watermark"`
	HeldBy    string              `json:"watermark_held_by,omitempty"` // input or split
	Idle      bool                `json:"idle,omitempty"`              // its watermark holds nobody back
	Early     bool                `json:"early,omitempty"`             // its source waits for slower ones
	Awaits    string              `json:"awaits_barrier_of,omitempty"` // input
	Timer     int64               `json:"next_timer,omitempty"`        // window or timer that is due next; 0: none
	Lag       int64               `json:"lag,omitempty"`               // sources: records waiting; -1 unknown
	Backlog   bool                `json:"backlog,omitempty"`           // sources: not caught up since they started
	Outside   string              `json:"waits_for,omitempty"`         // sources: who does not answer
	State     int64               `json:"state_bytes,omitempty"`
	Dirty     int64               `json:"dirty_bytes,omitempty"`
	Memory    int64               `json:"memory_bytes,omitempty"` // counted against the job's limit
	Counts    map[string]int64    `json:"counts,omitempty"`
	HotKey    string              `json:"hot_key,omitempty"`       // that most of its rows have: data of users
	HotShare  float64             `json:"hot_key_share,omitempty"` // of its rows
	Busy      float64             `json:"busy"`                    // of the subtask's time, 0..1
	Held      float64             `json:"backpressured"`           // 0..1
	Working   float64             `json:"working,omitempty"`       // share of the time in the operator's own code
	Saturated float64             `json:"saturated,omitempty"`     // share in which it was full, waiting for calls or an external system

	Barrier dataflow.Epoch `json:"barrier,omitempty"` // the newest that has passed the subtask
	Splits  int            `json:"splits,omitempty"`  // that a source reads in this subtask
	Loading bool           `json:"loading,omitempty"` // a source is within the first snapshot of a table

	Tallies map[string]int64 `json:"tallies,omitempty"` // the counts of package tally
}

// EdgeReport is what one subtask says of one plan edge, whose rows it sends or, with Waiting alone, reads.
type EdgeReport struct {
	Edge  int                `json:"edge"`
	From  dataflow.SubtaskID `json:"from"`
	Rows  int64              `json:"rows"`
	Bytes int64              `json:"bytes"`
	Held  float64            `json:"backpressured"`

	Waiting int64 `json:"rows_waiting,omitempty"` // not sent, or not read
}

// A Link carries messages one way, in order, without blocking for long. A message
// that cannot be delivered is lost; the table of Message says what that means.
type Link interface{ Send(Message) }

// Readdress returns m with what f makes of its To.
func Readdress(m Message, f func(*To)) Message {
	v := reflect.New(reflect.TypeOf(m)).Elem()
	v.Set(reflect.ValueOf(m))
	if v.Type() == reflect.TypeFor[To]() {
		f(v.Addr().Interface().(*To))
	} else {
		f(v.FieldByName("To").Addr().Interface().(*To))
	}
	return v.Interface().(Message)
}
