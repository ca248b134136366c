package wire

// The messages that start a streaming query.
type (
	WriteStream struct {
		Input                        *Relation         `pb:"1"`
		Format                       string            `pb:"2"`
		Options                      map[string]string `pb:"3"`
		PartitioningColumnNames      []string          `pb:"4"`
		ProcessingTimeInterval       string            `pb:"5"`
		AvailableNow                 bool              `pb:"6"`
		Once                         bool              `pb:"7"`
		ContinuousCheckpointInterval string            `pb:"8"`
		OutputMode                   string            `pb:"9"`
		QueryName                    string            `pb:"10"`
		Path                         string            `pb:"11"`
		TableName                    string            `pb:"12"`
		ForeachWriter                Refused           `pb:"13"`
		ForeachBatch                 *ForeachFunction  `pb:"14"`
		ClusteringColumnNames        []string          `pb:"15"`
		RealTimeBatchDuration        string            `pb:"100"`
	}
	ForeachFunction struct {
		PythonFunction *PythonUDF `pb:"1"`
	}
	WriteStreamResult struct {
		QueryID *QueryID `pb:"1"`
		Name    string   `pb:"2"`
	}
	QueryID struct {
		ID    string `pb:"1"`
		RunID string `pb:"2"`
	}
)

// The messages of a StreamingQuery.
type (
	QueryCommand struct {
		QueryID             *QueryID          `pb:"1"`
		Status              bool              `pb:"2"`
		LastProgress        bool              `pb:"3"`
		RecentProgress      bool              `pb:"4"`
		Stop                bool              `pb:"5"`
		ProcessAllAvailable bool              `pb:"6"`
		Explain             *ExplainQuery     `pb:"7"`
		Exception           bool              `pb:"8"`
		AwaitTermination    *AwaitTermination `pb:"9"`
	}
	ExplainQuery struct {
		Extended bool `pb:"1"`
	}
	AwaitTermination struct {
		TimeoutMs *int64 `pb:"2"`
	}
	QueryResult struct {
		QueryID          *QueryID        `pb:"1"`
		Status           *QueryStatus    `pb:"2"`
		RecentProgress   *QueryProgress  `pb:"3"`
		Explain          *Result[string] `pb:"4"`
		Exception        *QueryException `pb:"5"`
		AwaitTermination *Terminated     `pb:"6"`
	}
	QueryStatus struct {
		StatusMessage   string `pb:"1"`
		IsDataAvailable bool   `pb:"2"`
		IsTriggerActive bool   `pb:"3"`
		IsActive        bool   `pb:"4"`
	}
	QueryProgress struct {
		RecentProgressJSON []string `pb:"5"`
	}
	QueryException struct {
		ExceptionMessage string `pb:"1"`
		ErrorClass       string `pb:"2"`
		StackTrace       string `pb:"3"`
	}
	Terminated struct {
		Terminated bool `pb:"1"`
	}
)

// The messages of spark.streams.
type (
	QueryManagerCommand struct {
		Active              bool                 `pb:"1"`
		GetQuery            *string              `pb:"2"`
		AwaitAnyTermination *AwaitAnyTermination `pb:"3"`
		ResetTerminated     bool                 `pb:"4"`
	}
	AwaitAnyTermination struct {
		TimeoutMs *int64 `pb:"1"`
	}
	QueryManagerResult struct {
		Active              *ActiveQueries `pb:"1"`
		Query               *QueryInstance `pb:"2"`
		AwaitAnyTermination *Terminated    `pb:"3"`
		ResetTerminated     bool           `pb:"4"`
	}
	ActiveQueries struct {
		ActiveQueries []*QueryInstance `pb:"1"`
	}
	QueryInstance struct {
		ID   *QueryID `pb:"1"`
		Name string   `pb:"2"`
	}
)

// NextBatch is Weir's own command, by which a script reports the outcome of a batch and waits for the next one.
type NextBatch struct {
	RunID    string `pb:"1"`
	Returned string `pb:"2"` // the relation of the batch that was processed; empty at first
	Failure  string `pb:"3"` // the traceback with which the query is to end
}
