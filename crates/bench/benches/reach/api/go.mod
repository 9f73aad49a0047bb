module api

go 1.27
