package wire

// A Command has one field set.
type Command struct {
	RegisterFunction                  *UDF                 `pb:"1"`
	WriteOperation                    *Write               `pb:"2"`
	CreateDataFrameView               *CreateView          `pb:"3"`
	WriteOperationV2                  *WriteV2             `pb:"4"`
	SQLCommand                        *SQLCommand          `pb:"5"`
	WriteStreamOperationStart         *WriteStream         `pb:"6"`
	StreamingQueryCommand             *QueryCommand        `pb:"7"`
	StreamingQueryManagerCommand      *QueryManagerCommand `pb:"9"`
	CheckpointCommand                 *Checkpoint          `pb:"14"`
	RemoveCachedRemoteRelationCommand *OfCachedRelation    `pb:"15"`
	MergeIntoTableCommand             *MergeInto           `pb:"16"`
	Extension                         *Extension           `pb:"999"`

	GetResourcesCommand              Refused `pb:"8"`
	RegisterTableFunction            Refused `pb:"10"`
	StreamingQueryListenerBusCommand Refused `pb:"11"`
	RegisterDataSource               Refused `pb:"12"`
	CreateResourceProfileCommand     Refused `pb:"13"`
	MLCommand                        Refused `pb:"17"`
	ExecuteExternalCommand           Refused `pb:"18"`
	PipelineCommand                  Refused `pb:"19"`
}

// The commands of batch scripts.
type (
	SQLCommand struct {
		Input *Relation `pb:"6"`
	}
	CreateView struct {
		Input    *Relation `pb:"1"`
		Name     string    `pb:"2"`
		IsGlobal bool      `pb:"3"`
		Replace  bool      `pb:"4"`
	}
	Write struct {
		Input               *Relation         `pb:"1"`
		Source              string            `pb:"2"`
		Path                string            `pb:"3"`
		Table               *SaveTable        `pb:"4"`
		Mode                SaveMode          `pb:"5"`
		SortColumnNames     []string          `pb:"6"`
		PartitioningColumns []string          `pb:"7"`
		BucketBy            Refused           `pb:"8"`
		Options             map[string]string `pb:"9"`
		ClusteringColumns   []string          `pb:"10"`
		WithSchemaEvolution bool              `pb:"11"`
	}
	SaveTable struct {
		TableName  string     `pb:"1"`
		SaveMethod SaveMethod `pb:"2"`
	}
	WriteV2 struct {
		Input               *Relation         `pb:"1"`
		TableName           string            `pb:"2"`
		Provider            string            `pb:"3"`
		PartitioningColumns []*Expression     `pb:"4"`
		Options             map[string]string `pb:"5"`
		TableProperties     map[string]string `pb:"6"`
		Mode                WriteMode         `pb:"7"`
		OverwriteCondition  *Expression       `pb:"8"`
		ClusteringColumns   []string          `pb:"9"`
		WithSchemaEvolution bool              `pb:"10"`
	}
	MergeInto struct {
		TargetTableName           string        `pb:"1"`
		SourceTablePlan           *Relation     `pb:"2"`
		MergeCondition            *Expression   `pb:"3"`
		MatchActions              []*Expression `pb:"4"`
		NotMatchedActions         []*Expression `pb:"5"`
		NotMatchedBySourceActions []*Expression `pb:"6"`
		WithSchemaEvolution       bool          `pb:"7"`
	}
	Checkpoint struct {
		Relation     *Relation `pb:"1"`
		Local        Ignored   `pb:"2"`
		Eager        Ignored   `pb:"3"`
		StorageLevel Ignored   `pb:"4"`
	}
	OfCachedRelation struct {
		Relation *CachedRelation `pb:"1"`
	}
)
