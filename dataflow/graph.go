package dataflow

// OpKind says what an operator is to the engine.
type OpKind string

// The kinds of operators.
const (
	KindSource OpKind = "source" // has a Connector, no inputs
	KindOp     OpKind = "op"     // everything between
	KindSink   OpKind = "sink"   // has a Connector; at most port 1 leads on, for rows that it refused
)

// Exchange says how rows travel along an edge.
type Exchange string

// The exchanges. Forward keeps the subtask index and may be chained.
const (
	Forward   Exchange = "forward"
	Rebalance Exchange = "rebalance"
	Hash      Exchange = "hash"
	Broadcast Exchange = "broadcast"
)

// A Connector is a declaration: the implementation is linked into the worker
// under Kind, or comes with the job.
type Connector struct {
	Kind    string            `json:"kind"`              // "kafka", "delta", "files", "gen"
	Options map[string]string `json:"options,omitempty"` // as the job gave them
	Format  string            `json:"format,omitempty"`  // codec of values: "json", "avro", "raw"; "" where the connector has none
	Own     bool              `json:"own,omitempty"`     // the job brings the implementation
	// AwaitedBy names, for a source that makes no watermarks, an operator whose results come only
	// when it has ended. It is there until the job is taken.
	AwaitedBy OperatorID `json:"awaited_by,omitempty"`
}

// FailoverKindPrefix begins the Kind of a failover sink, and the operator's name follows. Stored graphs contain it.
const FailoverKindPrefix = "standby."

// ViewEditsOutput names the side output with the rows of an operator's main output in the form that a view's sink takes.
const ViewEditsOutput = "view edits"

// StateKind is the shape of a named state.
type StateKind string

// The shapes of state.
const (
	ValueState StateKind = "value" // one row per key; timers ride in it
	MapState   StateKind = "map"   // one row per entry
	ListState  StateKind = "list"  // one row per segment
	TimerIndex StateKind = "timer" // rows that find the timers of keys not in the cache
	PaneState  StateKind = "pane"  // one row per key and pane
	GroupState StateKind = "group" // one row per key group
)

// StateInfo describes one named state of an operator as it stands in a
// manifest.
type StateInfo struct {
	Operator OperatorID `json:"operator"`
	Name     string     `json:"name"`
	ID       StateID    `json:"id"`
	Kind     StateKind  `json:"kind"`
	Panes    bool       `json:"panes,omitempty"`
	Key      string     `json:"key,omitempty"`     // Avro schema of the key
	Schemas  []string   `json:"schemas,omitempty"` // Avro schemas of the value by number; the last is current
}

// An Operator is one named node of a Graph.
type Operator struct {
	Name        OperatorID  `json:"name"`
	Kind        OpKind      `json:"kind"`
	Type        string      `json:"type"`                  // "read", "map", "actors", "window", "write", ...: for people
	Parallelism int         `json:"parallelism,omitempty"` // 0: the job's default
	NoChain     bool        `json:"no_chain,omitempty"`
	SlotGroup   string      `json:"slot_group,omitempty"`
	Description string      `json:"description,omitempty"`
	Keyed       bool        `json:"keyed,omitempty"`   // input 0 arrives by hash; has a key-group range
	Inputs      int         `json:"inputs,omitempty"`  // number of input ports
	Outputs     []string    `json:"outputs,omitempty"` // "" for the main output, else a tag
	Connector   *Connector  `json:"connector,omitempty"`
	States      []StateInfo `json:"states,omitempty"` // without IDs until the job manager assigns them
	Elem        string      `json:"elem,omitempty"`   // Go type of the rows that leave (sink: that arrive)
	Schema      string      `json:"schema,omitempty"` // Avro schema of those rows
	// Key is the type of the keys, Window the definition of the windows and Bounds what else
	// the job says of how long and in which order rows are kept, as far as kept state depends
	// on them; "" if there are none, or an older weir described the job.
	Key    string `json:"key,omitempty"`
	Window string `json:"window,omitempty"`
	Bounds string `json:"bounds,omitempty"`
	// Layout is that of a keyed operator's state; nil if an older weir described or recorded the job.
	Layout *StateLayout `json:"layout,omitempty"`
	// AlignWith names sources of the same input, including this one. If it is set, the source reads up to the latest of
	// their restored positions and no further, so that one of them can take over from the others.
	AlignWith []OperatorID `json:"align_with,omitempty"`
	// Shares names state that is not keyed and outlives the operator. Each subtask restores what all subtasks of all
	// operators with that name have stored in OpState.Shared.
	Shares string `json:"shares,omitempty"`
}

// An Edge joins an output port to an input port.
type Edge struct {
	From     OperatorID `json:"from"`
	Port     int        `json:"port,omitempty"`
	To       OperatorID `json:"to"`
	ToPort   int        `json:"to_port,omitempty"`
	Exchange Exchange   `json:"exchange"`
}

// A Graph is a job as written: operators in the order of their declaration,
// which is topological, and the edges between them.
type Graph struct {
	Operators []Operator        `json:"operators"`
	Edges     []Edge            `json:"edges"`
	Params    map[string]string `json:"params,omitempty"` // parameters the job read, with the values in force
}

// Operator returns the operator of that name, or nil.
func (g *Graph) Operator(name OperatorID) *Operator {
	for i := range g.Operators {
		if g.Operators[i].Name == name {
			return &g.Operators[i]
		}
	}
	return nil
}

// In returns the indexes of the edges that end at name, in order.
func (g *Graph) In(name OperatorID) (edges []int) {
	for i, e := range g.Edges {
		if e.To == name {
			edges = append(edges, i)
		}
	}
	return edges
}

// Out returns the indexes of the edges that start at name, in order.
func (g *Graph) Out(name OperatorID) (edges []int) {
	for i, e := range g.Edges {
		if e.From == name {
			edges = append(edges, i)
		}
	}
	return edges
}
