package main

import "io"

// benchReport is the result of a benchmark of the lab.
type benchReport interface {
	Table(io.Writer) error
	JSON(io.Writer) error
}

// showBench writes a report as a table, or as JSON. If short is true, it returns errFallsShort afterwards.
func showBench(w io.Writer, report benchReport, output string, short bool) error {
	write := report.Table
	if output == "json" {
		write = report.JSON
	}
	if err := write(w); err != nil {
		return err
	}
	if short {
		return errFallsShort
	}
	return nil
}
