module instrument

go 1.27
