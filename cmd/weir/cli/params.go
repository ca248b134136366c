package main

import "github.com/spf13/cobra"

// addParams gives cmd the flag --param. of says whose parameters they are.
func addParams(cmd *cobra.Command, of string) {
	cmd.Flags().StringArray("param", nil, "parameter of "+of+", as KEY=VALUE; may be repeated")
}

// paramsOf returns the parameters of --param and of the KEY=VALUE arguments, which count before those.
func paramsOf(cmd *cobra.Command, args []string) (map[string]string, error) {
	params := map[string]string{}
	flag := cmd.Flag("param").Value.(interface{ GetSlice() []string })
	if err := parsePairs("--param", flag.GetSlice(), params); err != nil {
		return nil, err
	}
	return params, parsePairs("parameter", args, params)
}
