module instrument

go 1.26
