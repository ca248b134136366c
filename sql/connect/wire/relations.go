package wire

// A Relation has one field set beside Common.
type Relation struct {
	Common *RelationCommon `pb:"1"`

	Read                          *Read                    `pb:"2"`
	Project                       *Project                 `pb:"3"`
	Filter                        *Filter                  `pb:"4"`
	Join                          *Join                    `pb:"5"`
	SetOp                         *SetOperation            `pb:"6"`
	Sort                          *Sort                    `pb:"7"`
	Limit                         *Limit                   `pb:"8"`
	Aggregate                     *Aggregate               `pb:"9"`
	SQL                           *SQL                     `pb:"10"`
	LocalRelation                 *LocalRelation           `pb:"11"`
	Sample                        *Sample                  `pb:"12"`
	Offset                        *Offset                  `pb:"13"`
	Deduplicate                   *Deduplicate             `pb:"14"`
	Range                         *Range                   `pb:"15"`
	SubqueryAlias                 *SubqueryAlias           `pb:"16"`
	Repartition                   *Repartition             `pb:"17"`
	ToDF                          *ToDF                    `pb:"18"`
	WithColumnsRenamed            *WithColumnsRenamed      `pb:"19"`
	ShowString                    *ShowString              `pb:"20"`
	HTMLString                    *HTMLString              `pb:"35"`
	Drop                          *Drop                    `pb:"21"`
	Tail                          *Limit                   `pb:"22"`
	WithColumns                   *WithColumns             `pb:"23"`
	Hint                          *Hint                    `pb:"24"`
	Unpivot                       *Unpivot                 `pb:"25"`
	ToSchema                      *ToSchema                `pb:"26"`
	RepartitionByExpression       *RepartitionByExpression `pb:"27"`
	MapPartitions                 *MapPartitions           `pb:"28"`
	Parse                         *Parse                   `pb:"30"`
	GroupMap                      *GroupMap                `pb:"31"`
	WithWatermark                 *WithWatermark           `pb:"33"`
	CachedRemoteRelation          *CachedRelation          `pb:"37"`
	WithRelations                 *WithRelations           `pb:"41"`
	Transpose                     *Transpose               `pb:"42"`
	UnresolvedTableValuedFunction *Call                    `pb:"43"`
	LateralJoin                   *LateralJoin             `pb:"44"`
	NearestByJoin                 *NearestByJoin           `pb:"47"`
	FillNA                        *NAFill                  `pb:"90"`
	DropNA                        *NADrop                  `pb:"91"`
	Replace                       *NAReplace               `pb:"92"`
	Summary                       *Summary                 `pb:"100"`
	Crosstab                      *ColumnPair              `pb:"101"`
	Describe                      *Describe                `pb:"102"`
	Cov                           *ColumnPair              `pb:"103"`
	Corr                          *Corr                    `pb:"104"`
	ApproxQuantile                *ApproxQuantile          `pb:"105"`
	FreqItems                     *FreqItems               `pb:"106"`
	SampleBy                      *SampleBy                `pb:"107"`
	Catalog                       *Catalog                 `pb:"200"`
	Extension                     *Extension               `pb:"998"`

	CollectMetrics                       Refused `pb:"29"`
	CoGroupMap                           Refused `pb:"32"`
	ApplyInPandasWithState               Refused `pb:"34"`
	CommonInlineUserDefinedTableFunction Refused `pb:"38"`
	AsOfJoin                             Refused `pb:"39"`
	RelationChanges                      Refused `pb:"46"`
	MLRelation                           Refused `pb:"300"`
}

// RelationCommon has the id by which columns name their DataFrame.
type RelationCommon struct {
	SourceInfo Ignored `pb:"1"`
	PlanID     *int64  `pb:"2"`
	Origin     Ignored `pb:"3"`
}

// The relations without an input.
type (
	Read struct {
		NamedTable  *NamedTable `pb:"1"`
		DataSource  *DataSource `pb:"2"`
		IsStreaming bool        `pb:"3"`
	}
	NamedTable struct {
		UnparsedIdentifier string            `pb:"1"`
		Options            map[string]string `pb:"2"`
	}
	DataSource struct {
		Format     string            `pb:"1"`
		Schema     string            `pb:"2"` // DDL or JSON
		Options    map[string]string `pb:"3"`
		Paths      []string          `pb:"4"`
		Predicates []string          `pb:"5"`
		SourceName string            `pb:"6"`
	}
	SQL struct {
		Query          string                 `pb:"1"`
		NamedArguments map[string]*Expression `pb:"4"`
		PosArguments   []*Expression          `pb:"5"`
	}
	LocalRelation struct {
		Data   []byte `pb:"1"` // an Arrow IPC stream
		Schema string `pb:"2"` // DDL or JSON
	}
	CachedRelation struct {
		RelationID string `pb:"1"`
	}
	Range struct {
		Start         int64  `pb:"1"`
		End           int64  `pb:"2"`
		Step          int64  `pb:"3"`
		NumPartitions *int32 `pb:"4"`
	}
)

// The relations with one input.
type (
	Project struct {
		Input       *Relation     `pb:"1"`
		Expressions []*Expression `pb:"3"`
	}
	Filter struct {
		Input     *Relation   `pb:"1"`
		Condition *Expression `pb:"2"`
	}
	Sort struct {
		Input    *Relation    `pb:"1"`
		Order    []*SortOrder `pb:"2"`
		IsGlobal bool         `pb:"3"`
	}
	Limit struct {
		Input *Relation `pb:"1"`
		Limit int32     `pb:"2"`
	}
	Offset struct {
		Input  *Relation `pb:"1"`
		Offset int32     `pb:"2"`
	}
	Aggregate struct {
		Input                *Relation      `pb:"1"`
		GroupType            GroupType      `pb:"2"`
		GroupingExpressions  []*Expression  `pb:"3"`
		AggregateExpressions []*Expression  `pb:"4"`
		Pivot                *Pivot         `pb:"5"`
		GroupingSets         []*GroupingSet `pb:"6"`
	}
	Pivot struct {
		Col    *Expression `pb:"1"`
		Values []*Literal  `pb:"2"`
	}
	GroupingSet struct {
		GroupingSet []*Expression `pb:"1"`
	}
	Sample struct {
		Input              *Relation `pb:"1"`
		LowerBound         float64   `pb:"2"`
		UpperBound         float64   `pb:"3"`
		WithReplacement    bool      `pb:"4"`
		Seed               *int64    `pb:"5"`
		DeterministicOrder bool      `pb:"6"`
	}
	Deduplicate struct {
		Input            *Relation `pb:"1"`
		ColumnNames      []string  `pb:"2"`
		AllColumnsAsKeys bool      `pb:"3"`
		WithinWatermark  bool      `pb:"4"`
	}
	SubqueryAlias struct {
		Input     *Relation `pb:"1"`
		Alias     string    `pb:"2"`
		Qualifier []string  `pb:"3"`
	}
	Repartition struct {
		Input         *Relation `pb:"1"`
		NumPartitions int32     `pb:"2"`
		Shuffle       bool      `pb:"3"`
	}
	RepartitionByExpression struct {
		Input          *Relation     `pb:"1"`
		PartitionExprs []*Expression `pb:"2"`
		NumPartitions  *int32        `pb:"3"`
	}
	ToDF struct {
		Input       *Relation `pb:"1"`
		ColumnNames []string  `pb:"2"`
	}
	ToSchema struct {
		Input  *Relation `pb:"1"`
		Schema *DataType `pb:"2"`
	}
	WithColumns struct {
		Input   *Relation `pb:"1"`
		Aliases []*Alias  `pb:"2"`
	}
	WithColumnsRenamed struct {
		Input   *Relation `pb:"1"`
		Renames []*Rename `pb:"3"`
	}
	Rename struct {
		ColName    string `pb:"1"`
		NewColName string `pb:"2"`
	}
	Drop struct {
		Input       *Relation     `pb:"1"`
		Columns     []*Expression `pb:"2"`
		ColumnNames []string      `pb:"3"`
	}
	ShowString struct {
		Input    *Relation `pb:"1"`
		NumRows  int32     `pb:"2"`
		Truncate int32     `pb:"3"`
		Vertical bool      `pb:"4"`
	}
	HTMLString struct {
		Input    *Relation `pb:"1"`
		NumRows  int32     `pb:"2"`
		Truncate int32     `pb:"3"`
	}
	Hint struct {
		Input      *Relation     `pb:"1"`
		Name       string        `pb:"2"`
		Parameters []*Expression `pb:"3"`
	}
	Unpivot struct {
		Input              *Relation      `pb:"1"`
		IDs                []*Expression  `pb:"2"`
		Values             *UnpivotValues `pb:"3"`
		VariableColumnName string         `pb:"4"`
		ValueColumnName    string         `pb:"5"`
	}
	UnpivotValues struct {
		Values []*Expression `pb:"1"`
	}
	Transpose struct {
		Input        *Relation     `pb:"1"`
		IndexColumns []*Expression `pb:"2"`
	}
	Parse struct {
		Input   *Relation         `pb:"1"`
		Format  ParseFormat       `pb:"2"`
		Schema  *DataType         `pb:"3"`
		Options map[string]string `pb:"4"`
	}
	WithWatermark struct {
		Input          *Relation `pb:"1"`
		EventTime      string    `pb:"2"`
		DelayThreshold string    `pb:"3"`
	}
	MapPartitions struct {
		Input     *Relation `pb:"1"`
		Func      *UDF      `pb:"2"`
		IsBarrier Ignored   `pb:"3"` // there is one partition
	}
	GroupMap struct {
		Input                  *Relation     `pb:"1"`
		GroupingExpressions    []*Expression `pb:"2"`
		Func                   *UDF          `pb:"3"`
		InitialInput           Refused       `pb:"5"`
		OutputMode             Ignored       `pb:"8"`
		TransformWithStateInfo Refused       `pb:"11"`
	}
)

// The relations with several inputs.
type (
	Join struct {
		Left          *Relation   `pb:"1"`
		Right         *Relation   `pb:"2"`
		JoinCondition *Expression `pb:"3"`
		JoinType      JoinType    `pb:"4"`
		UsingColumns  []string    `pb:"5"`
	}
	LateralJoin struct {
		Left          *Relation   `pb:"1"`
		Right         *Relation   `pb:"2"`
		JoinCondition *Expression `pb:"3"`
		JoinType      JoinType    `pb:"4"`
	}
	NearestByJoin struct {
		Left              *Relation   `pb:"1"`
		Right             *Relation   `pb:"2"`
		RankingExpression *Expression `pb:"3"`
		NumResults        int32       `pb:"4"`
		JoinType          string      `pb:"5"`
		Mode              Ignored     `pb:"6"`
		Direction         string      `pb:"7"`
	}
	SetOperation struct {
		LeftInput           *Relation `pb:"1"`
		RightInput          *Relation `pb:"2"`
		SetOpType           SetOpType `pb:"3"`
		IsAll               bool      `pb:"4"`
		ByName              bool      `pb:"5"`
		AllowMissingColumns bool      `pb:"6"`
	}
	WithRelations struct {
		Root       *Relation   `pb:"1"`
		References []*Relation `pb:"2"`
	}
)

// The relations of DataFrame.na and DataFrame.stat.
type (
	NAFill struct {
		Input  *Relation  `pb:"1"`
		Cols   []string   `pb:"2"`
		Values []*Literal `pb:"3"`
	}
	NADrop struct {
		Input       *Relation `pb:"1"`
		Cols        []string  `pb:"2"`
		MinNonNulls *int32    `pb:"3"`
	}
	NAReplace struct {
		Input        *Relation      `pb:"1"`
		Cols         []string       `pb:"2"`
		Replacements []*Replacement `pb:"3"`
	}
	Replacement struct {
		OldValue *Literal `pb:"1"`
		NewValue *Literal `pb:"2"`
	}
	Summary struct {
		Input      *Relation `pb:"1"`
		Statistics []string  `pb:"2"`
	}
	Describe struct {
		Input *Relation `pb:"1"`
		Cols  []string  `pb:"2"`
	}
	ColumnPair struct {
		Input *Relation `pb:"1"`
		Col1  string    `pb:"2"`
		Col2  string    `pb:"3"`
	}
	Corr struct {
		Input  *Relation `pb:"1"`
		Col1   string    `pb:"2"`
		Col2   string    `pb:"3"`
		Method string    `pb:"4"`
	}
	ApproxQuantile struct {
		Input         *Relation `pb:"1"`
		Cols          []string  `pb:"2"`
		Probabilities []float64 `pb:"3"`
		RelativeError float64   `pb:"4"`
	}
	FreqItems struct {
		Input   *Relation `pb:"1"`
		Cols    []string  `pb:"2"`
		Support *float64  `pb:"3"`
	}
	SampleBy struct {
		Input     *Relation   `pb:"1"`
		Col       *Expression `pb:"2"`
		Fractions []*Fraction `pb:"3"`
		Seed      *int64      `pb:"5"`
	}
	Fraction struct {
		Stratum  *Literal `pb:"1"`
		Fraction float64  `pb:"2"`
	}
)
