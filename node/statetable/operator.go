package statetable

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// The names that the engine gives to its own states, and to the operator with broadcast state.
const (
	actorState           = "actor"
	windowState          = "window"
	processingTimerState = "processing_timers"
	processingTimerIndex = "processing_timer_index"
	timerIndex           = "timers"
	broadcastOperator    = "broadcast"
)

// A role is what a state contributes to a row.
type role string

const (
	roleValue     role = "value"
	roleMap       role = "map"
	roleList      role = "list"
	roleWindow    role = "window"
	roleTimers    role = "timers"
	roleBroadcast role = "broadcast"
	roleInternal  role = "" // indexes and progress, which no row shows
)

// A namedState is one state of an operator.
type namedState struct {
	info     dataflow.StateInfo
	role     role
	stored   []*valueType // by the schema number of a stored value
	current  int          // the number of the schema that the job writes
	key      *valueType   // of the entries of a map
	expiring bool
	column   int // its field in a row
	status   int // the field of a window's status; 0: none

	timers *namedState // of a state whose rows hold timers: the one that shows them
	index  *namedState // and the index that finds them
}

func (s *namedState) valueType() *valueType { return s.stored[s.current] }

// An operator is a keyed operator with the type of its rows.
type operator struct {
	def        *dataflow.Operator
	keyGroups  int
	key        keyCodec
	normalized bool
	states     []*namedState
	windowed   bool // a row is a key's state in one pane
	row        *valueType
}

// The first fields of a row.
const (
	keyColumn   = 0
	startColumn = 1 // if the operator is windowed
)

func keepsState(op *dataflow.Operator) bool { return op.Keyed && len(op.States) > 0 }

// findOperator returns the keyed operator of that name, or an error that lists those that there are.
func findOperator(g *dataflow.Graph, name dataflow.OperatorID) (*dataflow.Operator, error) {
	var names []string
	for i := range g.Operators {
		if op := &g.Operators[i]; keepsState(op) && op.Name == name {
			return op, nil
		} else if keepsState(op) {
			names = append(names, fmt.Sprintf("%q", op.Name))
		}
	}
	problem := fmt.Sprintf("the job has no operator %q", name)
	if g.Operator(name) != nil {
		problem = fmt.Sprintf("operator %q has no keyed state", name)
	}
	if len(names) == 0 {
		return nil, errors.New(problem + ", and no other operator has keyed state")
	}
	return nil, fmt.Errorf("%s: the operators with keyed state are %s", problem, strings.Join(names, ", "))
}

// operatorOf returns an operator of a manifest.
func operatorOf(m *checkpoint.Manifest, name dataflow.OperatorID) (*operator, error) {
	def, err := findOperator(&m.Plan.Graph, name)
	if err != nil {
		return nil, err
	}
	o := &operator{def: def, keyGroups: m.Plan.KeyGroups}
	if err := o.open(m.States); err != nil {
		return nil, fmt.Errorf("operator %q: %w", name, err)
	}
	o.layOut()
	return o, nil
}

func (o *operator) open(infos []dataflow.StateInfo) (err error) {
	if o.keyGroups < 1 || o.keyGroups > dataflow.MaxKeyGroups {
		return fmt.Errorf("the manifest is damaged: it has %d key groups", o.keyGroups)
	}
	for _, declared := range o.def.States {
		i := indexOfState(infos, o.def.Name, declared.Name)
		if i < 0 {
			return fmt.Errorf("the manifest is damaged: it does not describe state %q", declared.Name)
		}
		s := &namedState{info: infos[i], role: o.roleOf(declared)}
		if err := s.parse(declared); err != nil {
			return fmt.Errorf("state %q: %w", declared.Name, err)
		}
		if _, isFlow := olderFlowColumns(o.def); isFlow { // it runs the task manager's code, which may be newer than its graph
			s.current = len(s.stored) - 1
		}
		s.expiring = o.def.Layout != nil && slices.Contains(o.def.Layout.Expiring, declared.Name)
		o.states, o.windowed = append(o.states, s), o.windowed || s.role == roleWindow
	}
	if actor, index := o.state(actorState), o.state(timerIndex); actor != nil && index != nil && index.role == roleTimers {
		actor.timers, actor.index = index, index
	}
	if owner := o.state(processingTimerState); owner != nil && owner.role == roleTimers {
		owner.timers, owner.index = owner, o.state(processingTimerIndex)
	}
	o.normalized = o.states[0].info.Key == dataflow.NormalizedKeys
	o.key, err = o.keyCodec()
	return err
}

func indexOfState(infos []dataflow.StateInfo, op dataflow.OperatorID, name string) int {
	return slices.IndexFunc(infos, func(s dataflow.StateInfo) bool { return s.Operator == op && s.Name == name })
}

func (o *operator) state(name string) *namedState {
	return o.find(func(s *namedState) bool { return s.info.Name == name })
}

func (o *operator) find(is func(*namedState) bool) *namedState {
	if i := slices.IndexFunc(o.states, is); i >= 0 {
		return o.states[i]
	}
	return nil
}

func (o *operator) broadcast() *namedState {
	return o.find(func(s *namedState) bool { return s.role == roleBroadcast })
}

// roleOf is called for the states in the order of their declaration.
func (o *operator) roleOf(s dataflow.StateInfo) role {
	hasClock := slices.ContainsFunc(o.def.States, func(s dataflow.StateInfo) bool {
		return s.Name == processingTimerIndex && s.Kind == dataflow.TimerIndex
	})
	switch {
	case s.Kind == dataflow.TimerIndex && s.Name == timerIndex, hasClock && s.Name == processingTimerState:
		return roleTimers
	case s.Kind == dataflow.MapState && o.def.Type == broadcastOperator && o.broadcast() == nil:
		return roleBroadcast
	}
	return map[dataflow.StateKind]role{dataflow.ValueState: roleValue, dataflow.MapState: roleMap, dataflow.ListState: roleList, dataflow.PaneState: roleWindow}[s.Kind]
}

func (s *namedState) parse(declared dataflow.StateInfo) (err error) {
	switch {
	case declared.Kind == dataflow.TimerIndex:
		return nil
	case s.role == roleInternal && declared.Kind != dataflow.GroupState:
		return fmt.Errorf("its kind %q is unknown: use a newer weir", declared.Kind)
	case len(s.info.Schemas) == 0:
		return errors.New("the manifest has no schema of it")
	}
	if s.stored, err = mapItems(s.info.Schemas, parseSchema); err != nil {
		return err
	}
	s.current = len(s.stored) - 1
	if i := slices.Index(s.info.Schemas, strings.Join(declared.Schemas, "")); i >= 0 { // the job may have gone back to an older one
		s.current = i
	}
	if declared.Kind == dataflow.MapState {
		s.key, err = parseSchema(s.info.Key)
	}
	return err
}

func (o *operator) keyCodec() (keyCodec, error) {
	var d dataflow.KeyType
	columns, isFlow := olderFlowColumns(o.def)
	switch {
	case o.def.Layout != nil:
		d = o.def.Layout.Key
	case isFlow:
		d = dataflow.KeyType{Kind: dataflow.KeyColumns, Fields: columns}
	case o.def.Key == "":
		return nil, errors.New("an older weir described the job without its key type: upgrade the job and take a new checkpoint")
	default:
		d, _ = cutKeyType(o.def.Key, o.normalized)
	}
	if d.Kind == dataflow.KeyColumns {
		return newFlowKey(d.Fields, o.normalized)
	}
	t, err := goKeyType(d, o.normalized)
	return goKey{t, o.normalized}, err
}

// layOut makes the type of the rows.
func (o *operator) layOut() {
	o.row = &valueType{kind: kindRecord, sparse: true}
	add := func(name string, t *valueType) int {
		for slices.ContainsFunc(o.row.fields, func(f field) bool { return strings.EqualFold(columnName(f.name), columnName(name)) }) {
			name += "_"
		}
		o.row.fields = append(o.row.fields, field{name: name, typ: t})
		return len(o.row.fields) - 1
	}
	if o.broadcast() != nil {
		add("key", optional(o.key.valueType())) // the row with the broadcast state has none
	} else {
		add("key", o.key.valueType())
	}
	if o.windowed {
		add("window_start", simple(kindTime))
	}
	for _, s := range o.states {
		if s.role != roleInternal {
			s.column = add(s.info.Name, optional(s.columnType()))
		}
		if s.role == roleWindow && s.info.Name == windowState {
			s.status = add("window_status", optional(integer(0, math.MaxUint16)))
		}
	}
}

// columnType returns the type of the state's field in a row, where null means that the key has no such state.
func (s *namedState) columnType() *valueType {
	switch s.role {
	case roleTimers:
		return mapOf(simple(kindString), simple(kindTime))
	case roleList:
		return arrayOf(s.valueType(), unbounded)
	case roleBroadcast:
		return mapOf(s.key, recordOf(field{name: "value", typ: s.valueType()}, field{name: "time", typ: optional(simple(kindTime))}))
	}
	t := s.valueType()
	if s.expiring {
		t = recordOf(field{name: "value", typ: t}, field{name: "expires", typ: simple(kindTime)})
	} else if s.wrapped() {
		t = recordOf(field{name: "value", typ: t})
	}
	if s.role == roleMap {
		return mapOf(s.key, t)
	}
	return t
}

// wrapped reports whether values are put into a struct, so that a stored nil differs from no state.
func (s *namedState) wrapped() bool { return s.role != roleMap && s.valueType().kind == kindOptional }
