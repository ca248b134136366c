package wire

// An enum is 0 if the client has left it out. Unmarshal refuses a value that is not known.
type enum interface{ known() bool }

// InterruptType selects the executions to interrupt.
type InterruptType int32

// The values of InterruptType.
const (
	InterruptAll InterruptType = iota + 1
	InterruptTag
	InterruptOperationID
)

func (e InterruptType) known() bool { return e <= InterruptOperationID }

// EvalMode says how a cast fails.
type EvalMode int32

// The values of EvalMode.
const (
	EvalLegacy EvalMode = iota + 1
	EvalANSI
	EvalTry
)

func (e EvalMode) known() bool { return e <= EvalTry }

// Direction is that of a sort key.
type Direction int32

// The values of Direction.
const (
	SortAscending Direction = iota + 1
	SortDescending
)

func (e Direction) known() bool { return e <= SortDescending }

// NullOrdering says where nulls sort.
type NullOrdering int32

// The values of NullOrdering.
const (
	NullsFirst NullOrdering = iota + 1
	NullsLast
)

func (e NullOrdering) known() bool { return e <= NullsLast }

// FrameType is the unit of a window frame.
type FrameType int32

// The values of FrameType.
const (
	FrameRow FrameType = iota + 1
	FrameRange
)

func (e FrameType) known() bool { return e <= FrameRange }

// SubqueryType says how a subquery is used.
type SubqueryType int32

// The values of SubqueryType.
const (
	SubqueryScalar SubqueryType = iota + 1
	SubqueryExists
	SubqueryTableArg
	SubqueryIn
)

func (e SubqueryType) known() bool { return e <= SubqueryIn }

// ActionType is what a clause of a merge does.
type ActionType int32

// The values of ActionType.
const (
	ActionDelete ActionType = iota + 1
	ActionInsert
	ActionInsertStar
	ActionUpdate
	ActionUpdateStar
)

func (e ActionType) known() bool { return e <= ActionUpdateStar }

// JoinType is the kind of a join.
type JoinType int32

// The values of JoinType.
const (
	JoinInner JoinType = iota + 1
	JoinFullOuter
	JoinLeftOuter
	JoinRightOuter
	JoinLeftAnti
	JoinLeftSemi
	JoinCross
)

func (e JoinType) known() bool { return e <= JoinCross }

// SetOpType is the kind of a set operation.
type SetOpType int32

// The values of SetOpType.
const (
	SetIntersect SetOpType = iota + 1
	SetUnion
	SetExcept
)

func (e SetOpType) known() bool { return e <= SetExcept }

// GroupType is the kind of an aggregation.
type GroupType int32

// The values of GroupType.
const (
	GroupBy GroupType = iota + 1
	GroupRollup
	GroupCube
	GroupPivot
	GroupGroupingSets
)

func (e GroupType) known() bool { return e <= GroupGroupingSets }

// ParseFormat is the format of a column of texts.
type ParseFormat int32

// The values of ParseFormat.
const (
	ParseCSV ParseFormat = iota + 1
	ParseJSON
	ParseXML
)

func (e ParseFormat) known() bool { return e <= ParseXML }

// SaveMode says what a write does to existing data.
type SaveMode int32

// The values of SaveMode.
const (
	SaveAppend SaveMode = iota + 1
	SaveOverwrite
	SaveErrorIfExists
	SaveIgnore
)

func (e SaveMode) known() bool { return e <= SaveIgnore }

// SaveMethod is the method of DataFrameWriter that names a table.
type SaveMethod int32

// The values of SaveMethod.
const (
	SaveAsTable SaveMethod = iota + 1
	SaveInsertInto
)

func (e SaveMethod) known() bool { return e <= SaveInsertInto }

// WriteMode is the method of DataFrameWriterV2 that writes.
type WriteMode int32

// The values of WriteMode.
const (
	WriteCreate WriteMode = iota + 1
	WriteOverwrite
	WriteOverwritePartitions
	WriteAppend
	WriteReplace
	WriteCreateOrReplace
)

func (e WriteMode) known() bool { return e <= WriteCreateOrReplace }

// TableMode is the method of DeltaTable that made a builder.
type TableMode int32

// The values of TableMode.
const (
	TableCreate TableMode = iota + 1
	TableCreateIfNotExists
	TableReplace
	TableCreateOrReplace
)

func (e TableMode) known() bool { return e <= TableCreateOrReplace }
