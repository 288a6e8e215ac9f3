// Connects the packages of etcd's robustness tests to a cluster that is not etcd. The traffic, the recording
// clients, the model and the validation are etcd's, unmodified.
//
//	robustness record DIRECTORY etcd|kubernetes ENDPOINT...
//	robustness validate DIRECTORY
package main

import (
	"errors"
	"fmt"
	"os"

	"go.uber.org/zap"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	logger, err := zap.NewProduction(zap.AddStacktrace(zap.FatalLevel))
	switch {
	case err != nil:
		return err
	case len(args) >= 4 && args[0] == "record":
		return record(logger, args[1], args[2], args[3:])
	case len(args) == 2 && args[0] == "validate":
		return validateHistory(logger, args[1])
	default:
		return errors.New("usage: robustness record DIRECTORY TRAFFIC ENDPOINT... | validate DIRECTORY")
	}
}
