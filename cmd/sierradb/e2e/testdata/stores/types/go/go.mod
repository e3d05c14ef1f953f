// This module keeps the libraries out of the root module.
module sierradb/cmd/sierradb/e2e/testdata/stores/types/go

go 1.26.0

replace sierradb => ../../../../../../..

require (
	github.com/google/uuid v1.6.0
	github.com/shopspring/decimal v1.4.0
	sierradb v0.0.0-00010101000000-000000000000
)

require (
	github.com/tidwall/btree v1.1.0 // indirect
	github.com/tidwall/match v1.1.1 // indirect
	github.com/tidwall/redcon v1.6.4 // indirect
	golang.org/x/sys v0.51.0 // indirect
)
