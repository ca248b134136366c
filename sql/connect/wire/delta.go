package wire

// The messages that name a Delta table.
type (
	DeltaTable struct {
		Path            *DeltaPath `pb:"1"`
		TableOrViewName string     `pb:"2"`
	}
	DeltaPath struct {
		Path       string  `pb:"1"`
		HadoopConf Refused `pb:"2"`
	}
	OfDeltaTable struct {
		Table *DeltaTable `pb:"1"`
	}
)

// Delta's extension of Relation. Most of its kinds change a table.
type (
	DeltaRelation struct {
		Scan            *OfDeltaTable  `pb:"1"`
		DescribeHistory *OfDeltaTable  `pb:"2"`
		DescribeDetail  *OfDeltaTable  `pb:"3"`
		ConvertToDelta  *DeltaConvert  `pb:"4"`
		RestoreTable    *DeltaRestore  `pb:"5"`
		IsDeltaTable    *Path          `pb:"6"`
		DeleteFromTable *DeltaDelete   `pb:"7"`
		UpdateTable     *DeltaUpdate   `pb:"8"`
		MergeIntoTable  *DeltaMerge    `pb:"9"`
		OptimizeTable   *DeltaOptimize `pb:"10"`
	}
	DeltaConvert struct {
		Identifier            string    `pb:"1"`
		PartitionSchemaString string    `pb:"2"`
		PartitionSchemaStruct *DataType `pb:"3"`
	}
	DeltaRestore struct {
		Table     *DeltaTable `pb:"1"`
		Version   *int64      `pb:"2"`
		Timestamp string      `pb:"3"`
	}
	DeltaDelete struct {
		Target    *Relation   `pb:"1"`
		Condition *Expression `pb:"2"`
	}
	DeltaUpdate struct {
		Target      *Relation          `pb:"1"`
		Condition   *Expression        `pb:"2"`
		Assignments []*DeltaAssignment `pb:"3"`
	}
	DeltaMerge struct {
		Target                    *Relation      `pb:"1"`
		Source                    *Relation      `pb:"2"`
		Condition                 *Expression    `pb:"3"`
		MatchedActions            []*DeltaAction `pb:"4"`
		NotMatchedActions         []*DeltaAction `pb:"5"`
		NotMatchedBySourceActions []*DeltaAction `pb:"6"`
		WithSchemaEvolution       bool           `pb:"7"`
	}
	DeltaAction struct {
		Condition        *Expression       `pb:"1"`
		DeleteAction     *Empty            `pb:"2"`
		UpdateAction     *DeltaAssignments `pb:"3"`
		UpdateStarAction *Empty            `pb:"4"`
		InsertAction     *DeltaAssignments `pb:"5"`
		InsertStarAction *Empty            `pb:"6"`
	}
	DeltaAssignments struct {
		Assignments []*DeltaAssignment `pb:"1"`
	}
	DeltaAssignment struct {
		Field *Expression `pb:"1"`
		Value *Expression `pb:"2"`
	}
	DeltaOptimize struct {
		Table            *DeltaTable `pb:"1"`
		PartitionFilters []string    `pb:"2"`
		ZOrderColumns    []string    `pb:"3"`
	}
)

// Delta's extension of Command.
type (
	DeltaCommand struct {
		CloneTable           *DeltaClone      `pb:"1"`
		VacuumTable          *DeltaVacuum     `pb:"2"`
		UpgradeTableProtocol *DeltaUpgrade    `pb:"3"`
		Generate             *DeltaGenerate   `pb:"4"`
		CreateDeltaTable     *DeltaCreate     `pb:"5"`
		AddFeatureSupport    *DeltaAddFeature `pb:"6"`
		DropFeatureSupport   Refused          `pb:"7"`
	}
	DeltaClone struct {
		Table      *DeltaTable       `pb:"1"`
		Target     string            `pb:"2"`
		Version    *int32            `pb:"3"`
		Timestamp  string            `pb:"4"`
		IsShallow  bool              `pb:"5"`
		Replace    bool              `pb:"6"`
		Properties map[string]string `pb:"7"`
	}
	DeltaVacuum struct {
		Table          *DeltaTable `pb:"1"`
		RetentionHours *float64    `pb:"2"`
	}
	DeltaUpgrade struct {
		Table         *DeltaTable `pb:"1"`
		ReaderVersion int32       `pb:"2"`
		WriterVersion int32       `pb:"3"`
	}
	DeltaGenerate struct {
		Table *DeltaTable `pb:"1"`
		Mode  string      `pb:"2"`
	}
	DeltaCreate struct {
		Mode                TableMode         `pb:"1"`
		TableName           string            `pb:"2"`
		Location            string            `pb:"3"`
		Comment             string            `pb:"4"`
		Columns             []*DeltaColumn    `pb:"5"`
		PartitioningColumns []string          `pb:"6"`
		Properties          map[string]string `pb:"7"`
		ClusteringColumns   []string          `pb:"8"`
	}
	DeltaColumn struct {
		Name              string         `pb:"1"`
		DataType          *DataType      `pb:"2"`
		Nullable          bool           `pb:"3"`
		GeneratedAlwaysAs string         `pb:"4"`
		Comment           string         `pb:"5"`
		IdentityInfo      *DeltaIdentity `pb:"6"`
	}
	DeltaIdentity struct {
		Start               int64 `pb:"1"`
		Step                int64 `pb:"2"`
		AllowExplicitInsert bool  `pb:"3"`
	}
	DeltaAddFeature struct {
		Table       *DeltaTable `pb:"1"`
		FeatureName string      `pb:"2"`
	}
)
