package wire

// Service is the name of the gRPC service.
const Service = "spark.connect.SparkConnectService"

// UserContext is who a client claims to be. Its extensions have call stacks.
type UserContext struct {
	UserID     string  `pb:"1"`
	UserName   string  `pb:"2"`
	Extensions Ignored `pb:"999"`
}

// A Plan is a relation or a command.
type Plan struct {
	Root    *Relation `pb:"1"`
	Command *Command  `pb:"2"`
}

// The messages of the call ExecutePlan.
type (
	ExecutePlanRequest struct {
		SessionID                         string           `pb:"1"`
		UserContext                       *UserContext     `pb:"2"`
		Plan                              *Plan            `pb:"3"`
		ClientType                        string           `pb:"4"`
		RequestOptions                    []*RequestOption `pb:"5"`
		OperationID                       string           `pb:"6"`
		Tags                              []string         `pb:"7"`
		ClientObservedServerSideSessionID string           `pb:"8"`
	}
	RequestOption struct {
		ReattachOptions       *ReattachOptions `pb:"1"`
		ResultChunkingOptions Ignored          `pb:"2"`
	}
	ReattachOptions struct {
		Reattachable bool `pb:"1"`
	}
	ExecutePlanResponse struct {
		SessionID           string    `pb:"1"`
		ServerSideSessionID string    `pb:"15"`
		OperationID         string    `pb:"12"`
		ResponseID          string    `pb:"13"`
		Schema              *DataType `pb:"7"`

		ArrowBatch                         *ArrowBatch         `pb:"2"`
		SQLCommandResult                   *OfRelation         `pb:"5"`
		WriteStreamOperationStartResult    *WriteStreamResult  `pb:"8"`
		StreamingQueryCommandResult        *QueryResult        `pb:"9"`
		StreamingQueryManagerCommandResult *QueryManagerResult `pb:"11"`
		ResultComplete                     *Empty              `pb:"14"`
		CheckpointCommandResult            *OfCachedRelation   `pb:"19"`
	}
	ArrowBatch struct {
		RowCount    int64  `pb:"1"`
		Data        []byte `pb:"2"`
		StartOffset *int64 `pb:"3"`
	}
	OfRelation struct {
		Relation *Relation `pb:"1"`
	}
)

// The messages of the calls that continue and end executions and sessions.
type (
	ReattachExecuteRequest struct {
		SessionID                         string       `pb:"1"`
		UserContext                       *UserContext `pb:"2"`
		OperationID                       string       `pb:"3"`
		ClientType                        string       `pb:"4"`
		LastResponseID                    string       `pb:"5"`
		ClientObservedServerSideSessionID string       `pb:"6"`
	}
	ReleaseExecuteRequest struct {
		SessionID                         string        `pb:"1"`
		UserContext                       *UserContext  `pb:"2"`
		OperationID                       string        `pb:"3"`
		ClientType                        string        `pb:"4"`
		ReleaseAll                        *Empty        `pb:"5"`
		ReleaseUntil                      *ReleaseUntil `pb:"6"`
		ClientObservedServerSideSessionID string        `pb:"7"`
	}
	ReleaseUntil struct {
		ResponseID string `pb:"1"`
	}
	ReleaseExecuteResponse struct {
		SessionID           string `pb:"1"`
		ServerSideSessionID string `pb:"3"`
		OperationID         string `pb:"2"`
	}
	InterruptRequest struct {
		SessionID                         string        `pb:"1"`
		UserContext                       *UserContext  `pb:"2"`
		ClientType                        string        `pb:"3"`
		InterruptType                     InterruptType `pb:"4"`
		OperationTag                      string        `pb:"5"`
		OperationID                       string        `pb:"6"`
		ClientObservedServerSideSessionID string        `pb:"7"`
	}
	InterruptResponse struct {
		SessionID           string   `pb:"1"`
		ServerSideSessionID string   `pb:"3"`
		InterruptedIDs      []string `pb:"2"`
	}
	ReleaseSessionRequest struct {
		SessionID      string       `pb:"1"`
		UserContext    *UserContext `pb:"2"`
		ClientType     string       `pb:"3"`
		AllowReconnect bool         `pb:"4"`
	}
	ReleaseSessionResponse struct {
		SessionID           string `pb:"1"`
		ServerSideSessionID string `pb:"2"`
	}
)

// The messages of the call Config.
type (
	ConfigRequest struct {
		SessionID                         string           `pb:"1"`
		UserContext                       *UserContext     `pb:"2"`
		Operation                         *ConfigOperation `pb:"3"`
		ClientType                        string           `pb:"4"`
		ClientObservedServerSideSessionID string           `pb:"8"`
	}
	ConfigOperation struct {
		Set            *ConfigSet    `pb:"1"`
		Get            *ConfigKeys   `pb:"2"`
		GetWithDefault *ConfigPairs  `pb:"3"`
		GetOption      *ConfigKeys   `pb:"4"`
		GetAll         *ConfigPrefix `pb:"5"`
		Unset          *ConfigKeys   `pb:"6"`
		IsModifiable   *ConfigKeys   `pb:"7"`
	}
	ConfigSet struct {
		Pairs  []*KeyValue `pb:"1"`
		Silent bool        `pb:"2"`
	}
	ConfigKeys struct {
		Keys []string `pb:"1"`
	}
	ConfigPairs struct {
		Pairs []*KeyValue `pb:"1"`
	}
	ConfigPrefix struct {
		Prefix string `pb:"1"`
	}
	KeyValue struct {
		Key   string  `pb:"1"`
		Value *string `pb:"2"`
	}
	ConfigResponse struct {
		SessionID           string      `pb:"1"`
		ServerSideSessionID string      `pb:"4"`
		Pairs               []*KeyValue `pb:"2"`
		Warnings            []string    `pb:"3"`
	}
)
