package wire

// The requests of the call AnalyzePlan.
type (
	AnalyzePlanRequest struct {
		SessionID                         string       `pb:"1"`
		UserContext                       *UserContext `pb:"2"`
		ClientType                        string       `pb:"3"`
		ClientObservedServerSideSessionID string       `pb:"17"`

		Schema          *OfPlan        `pb:"4"`
		Explain         *Explain       `pb:"5"`
		TreeString      Refused        `pb:"6"`
		IsLocal         *OfPlan        `pb:"7"`
		IsStreaming     *OfPlan        `pb:"8"`
		InputFiles      *OfPlan        `pb:"9"`
		SparkVersion    *Empty         `pb:"10"`
		DDLParse        *DDL           `pb:"11"`
		SameSemantics   *SameSemantics `pb:"12"`
		SemanticHash    *OfPlan        `pb:"13"`
		Persist         *Persist       `pb:"14"`
		Unpersist       *Unpersist     `pb:"15"`
		GetStorageLevel *OfRelation    `pb:"16"`
		JSONToDDL       *JSONSchema    `pb:"18"`
	}
	OfPlan struct {
		Plan *Plan `pb:"1"`
	}
	Explain struct {
		Plan        *Plan   `pb:"1"`
		ExplainMode Ignored `pb:"2"`
	}
	DDL struct {
		DDLString string `pb:"1"`
	}
	JSONSchema struct {
		JSONString string `pb:"1"`
	}
	SameSemantics struct {
		TargetPlan *Plan `pb:"1"`
		OtherPlan  *Plan `pb:"2"`
	}
	Persist struct {
		Relation     *Relation     `pb:"1"`
		StorageLevel *StorageLevel `pb:"2"`
	}
	Unpersist struct {
		Relation *Relation `pb:"1"`
		Blocking Ignored   `pb:"2"`
	}
	StorageLevel struct {
		UseDisk      bool  `pb:"1"`
		UseMemory    bool  `pb:"2"`
		UseOffHeap   bool  `pb:"3"`
		Deserialized bool  `pb:"4"`
		Replication  int32 `pb:"5"`
	}
)

// The responses of the call AnalyzePlan.
type (
	AnalyzePlanResponse struct {
		SessionID           string `pb:"1"`
		ServerSideSessionID string `pb:"15"`

		Schema          *SchemaResult       `pb:"2"`
		Explain         *ExplainResult      `pb:"3"`
		IsLocal         *IsLocalResult      `pb:"5"`
		IsStreaming     *IsStreamingResult  `pb:"6"`
		InputFiles      *InputFilesResult   `pb:"7"`
		SparkVersion    *VersionResult      `pb:"8"`
		DDLParse        *DDLParseResult     `pb:"9"`
		SameSemantics   *Result[bool]       `pb:"10"`
		SemanticHash    *Result[int32]      `pb:"11"`
		Persist         *Empty              `pb:"12"`
		Unpersist       *Empty              `pb:"13"`
		GetStorageLevel *StorageLevelResult `pb:"14"`
		JSONToDDL       *DDL                `pb:"16"`
	}
	SchemaResult struct {
		Schema *DataType `pb:"1"`
	}
	ExplainResult struct {
		ExplainString string `pb:"1"`
	}
	IsLocalResult struct {
		IsLocal bool `pb:"1"`
	}
	IsStreamingResult struct {
		IsStreaming bool `pb:"1"`
	}
	InputFilesResult struct {
		Files []string `pb:"1"`
	}
	VersionResult struct {
		Version string `pb:"1"`
	}
	DDLParseResult struct {
		Parsed *DataType `pb:"1"`
	}
	StorageLevelResult struct {
		StorageLevel *StorageLevel `pb:"1"`
	}
	Result[T any] struct {
		Result T `pb:"1"`
	}
)
