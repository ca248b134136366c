package api

// A ViewPlacement says which name and which job a materialized view of a project is to have.
type ViewPlacement struct {
	Name     string   `json:"name" required:"true" doc:"As the SQL has it."`
	Job      string   `json:"job,omitempty" doc:"It is missing for a view that was removed."`
	Formerly []string `json:"formerly,omitempty" doc:"Its earlier names."`
}

// A StoredView is what the lake had of a view before a request.
type StoredView struct {
	Name    string `json:"name,omitempty" doc:"Its present or an earlier name, unless there is no such view."`
	Owner   string `json:"owner,omitempty" doc:"The job that may write it."`
	Writer  string `json:"writer,omitempty" doc:"The job that computed its rows."`
	Retired bool   `json:"retired,omitempty" doc:"It is marked as no longer updated."`
	Taken   bool   `json:"taken,omitempty" doc:"Both its name and an earlier one have a table."`
	Moving  bool   `json:"moving,omitempty" doc:"A rename was interrupted. The next apply finishes it."`
	Refused string `json:"refused,omitempty" doc:"Why it cannot be placed, or what failed."`
}
