package wire

// An Expression has one field set.
type Expression struct {
	Common Ignored `pb:"18"` // the line of Python that made it

	Literal                         *Literal          `pb:"1"`
	UnresolvedAttribute             *Attribute        `pb:"2"`
	UnresolvedFunction              *Function         `pb:"3"`
	ExpressionString                *ExpressionString `pb:"4"`
	UnresolvedStar                  *Star             `pb:"5"`
	Alias                           *Alias            `pb:"6"`
	Cast                            *Cast             `pb:"7"`
	UnresolvedRegex                 *Regex            `pb:"8"`
	SortOrder                       *SortOrder        `pb:"9"`
	LambdaFunction                  *Lambda           `pb:"10"`
	Window                          *Window           `pb:"11"`
	UnresolvedExtractValue          *ExtractValue     `pb:"12"`
	UpdateFields                    *UpdateFields     `pb:"13"`
	UnresolvedNamedLambdaVariable   *LambdaVariable   `pb:"14"`
	CommonInlineUserDefinedFunction *UDF              `pb:"15"`
	CallFunction                    *Call             `pb:"16"`
	NamedArgumentExpression         *NamedArgument    `pb:"17"`
	MergeAction                     *MergeAction      `pb:"19"`
	SubqueryExpression              *Subquery         `pb:"21"`
	DirectShufflePartitionID        Refused           `pb:"22"`
}

// The kinds of expressions, and their parts.
type (
	Attribute struct {
		UnparsedIdentifier string `pb:"1"`
		PlanID             *int64 `pb:"2"`
		IsMetadataColumn   bool   `pb:"3"`
	}
	Function struct {
		FunctionName          string        `pb:"1"`
		Arguments             []*Expression `pb:"2"`
		IsDistinct            bool          `pb:"3"`
		IsUserDefinedFunction bool          `pb:"4"`
		IsInternal            bool          `pb:"5"`
	}
	Call struct {
		FunctionName string        `pb:"1"`
		Arguments    []*Expression `pb:"2"`
	}
	NamedArgument struct {
		Key   string      `pb:"1"`
		Value *Expression `pb:"2"`
	}
	ExpressionString struct {
		Expression string `pb:"1"`
	}
	Star struct {
		UnparsedTarget string `pb:"1"`
		PlanID         *int64 `pb:"2"`
	}
	Regex struct {
		ColName string `pb:"1"`
		PlanID  *int64 `pb:"2"`
	}
	Alias struct {
		Expr     *Expression `pb:"1"`
		Name     []string    `pb:"2"`
		Metadata string      `pb:"3"` // JSON
	}
	Cast struct {
		Expr     *Expression `pb:"1"`
		Type     *DataType   `pb:"2"`
		TypeStr  string      `pb:"3"`
		EvalMode EvalMode    `pb:"4"`
	}
	SortOrder struct {
		Child        *Expression  `pb:"1"`
		Direction    Direction    `pb:"2"`
		NullOrdering NullOrdering `pb:"3"`
	}
	Lambda struct {
		Function  *Expression       `pb:"1"`
		Arguments []*LambdaVariable `pb:"2"`
	}
	LambdaVariable struct {
		NameParts []string `pb:"1"`
	}
	Window struct {
		WindowFunction *Expression   `pb:"1"`
		PartitionSpec  []*Expression `pb:"2"`
		OrderSpec      []*SortOrder  `pb:"3"`
		FrameSpec      *WindowFrame  `pb:"4"`
	}
	WindowFrame struct {
		FrameType FrameType      `pb:"1"`
		Lower     *FrameBoundary `pb:"2"`
		Upper     *FrameBoundary `pb:"3"`
	}
	FrameBoundary struct {
		CurrentRow bool        `pb:"1"`
		Unbounded  bool        `pb:"2"`
		Value      *Expression `pb:"3"`
	}
	ExtractValue struct {
		Child      *Expression `pb:"1"`
		Extraction *Expression `pb:"2"`
	}
	UpdateFields struct {
		StructExpression *Expression `pb:"1"`
		FieldName        string      `pb:"2"`
		ValueExpression  *Expression `pb:"3"` // nil drops the field
	}
	Subquery struct {
		PlanID           int64         `pb:"1"`
		SubqueryType     SubqueryType  `pb:"2"`
		TableArgOptions  Refused       `pb:"3"`
		InSubqueryValues []*Expression `pb:"4"`
	}
	MergeAction struct {
		ActionType  ActionType    `pb:"1"`
		Condition   *Expression   `pb:"2"`
		Assignments []*Assignment `pb:"3"`
	}
	Assignment struct {
		Key   *Expression `pb:"1"`
		Value *Expression `pb:"2"`
	}
	UDF struct {
		FunctionName   string        `pb:"1"`
		Deterministic  bool          `pb:"2"`
		Arguments      []*Expression `pb:"3"`
		PythonUDF      *PythonUDF    `pb:"4"`
		ScalarScalaUDF Refused       `pb:"5"`
		JavaUDF        Refused       `pb:"6"`
		IsDistinct     bool          `pb:"7"`
	}
	PythonUDF struct {
		OutputType         *DataType `pb:"1"`
		EvalType           int32     `pb:"2"`
		Command            []byte    `pb:"3"`
		PythonVer          string    `pb:"4"`
		AdditionalIncludes Refused   `pb:"5"`
	}
)

// A Literal has one value set, and may also have a DataType.
type Literal struct {
	DataType *DataType `pb:"100"`

	Null              *DataType       `pb:"1"`
	Binary            []byte          `pb:"2"`
	Boolean           *bool           `pb:"3"`
	Byte              *int32          `pb:"4"`
	Short             *int32          `pb:"5"`
	Integer           *int32          `pb:"6"`
	Long              *int64          `pb:"7"`
	Float             *float32        `pb:"10"`
	Double            *float64        `pb:"11"`
	Decimal           *DecimalLiteral `pb:"12"`
	String            *string         `pb:"13"`
	Date              *int32          `pb:"16"`
	Timestamp         *int64          `pb:"17"`
	TimestampNTZ      *int64          `pb:"18"`
	CalendarInterval  Refused         `pb:"19"`
	YearMonthInterval *int32          `pb:"20"`
	DayTimeInterval   *int64          `pb:"21"`
	Array             *ArrayLiteral   `pb:"22"`
	Time              Refused         `pb:"26"`
}

// The literals that have parts.
type (
	DecimalLiteral struct {
		Value     string `pb:"1"`
		Precision *int32 `pb:"2"`
		Scale     *int32 `pb:"3"`
	}
	ArrayLiteral struct {
		ElementType *DataType  `pb:"1"`
		Elements    []*Literal `pb:"2"`
	}
)
