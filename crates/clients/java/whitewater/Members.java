package whitewater;

import java.util.Collection;
import java.util.List;
import java.util.function.ToIntFunction;

/** A cluster configuration, as sorted node IDs. {@code outgoing} holds the old voters during joint consensus. */
public record Members(List<Integer> voters, List<Integer> outgoing, List<Integer> learners) {
    /** Copies and sorts the lists. */
    public Members {
        voters = voters.stream().sorted().toList();
        outgoing = outgoing.stream().sorted().toList();
        learners = learners.stream().sorted().toList();
    }

    /** Converts a library's node objects. Those in {@code others} that are not voters are learners. */
    public static <T> Members of(Collection<T> voters, Collection<T> others, ToIntFunction<T> id) {
        List<Integer> voterIds = voters.stream().map(id::applyAsInt).toList();
        return new Members(voterIds, List.of(),
                others.stream().map(id::applyAsInt).filter(node -> !voterIds.contains(node)).toList());
    }

    static Members read(Object json) {
        if (json == null) {
            return null;
        }
        Fields fields = Fields.of(json);
        return new Members(ids(fields.list("voters")), ids(fields.list("outgoing")), ids(fields.list("learners")));
    }

    private static List<Integer> ids(List<?> json) {
        return json.stream().map(id -> ((Long) id).intValue()).toList();
    }

    void write(JsonWriter json) {
        json.open('{').key("voters").value(voters).key("outgoing").value(outgoing).key("learners").value(learners);
        json.close('}');
    }
}
