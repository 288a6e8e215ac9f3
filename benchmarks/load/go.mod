module loggerhead/benchmarks/load

go 1.27.0
