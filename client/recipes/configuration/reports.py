"""The status reports of running instances, and what they say about a canary."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Self

from ....base.text.nesting import parse_json
from ...errors import SettingsError
from ...stored_json import describe_malformed
from .reach import Reach
from .release import MALFORMED, Layer, Pointer
from .values import DEFAULT_ENV


@dataclass(frozen=True, slots=True)
class SettingsUser:
    """The settings status that one application instance reports.

    The last three fields are None if the instance's version is too old to report them.

    Args:
        instance: The name of the instance.
        releases: The release in use for each layer, such as ``{"billing/prod": 12}``.
        source: Where the settings came from: ``"etcd"``, ``"copy"`` (the cache file) or
            ``"defaults"``.
        trouble: The instance's ``last_error``, which is an empty string if all is well.
        labels: The labels by which canaries select the instance.
        layers: Every application and environment that it reads, such as ``"billing/default"``.
        rejected: The releases that it read and could not apply, such as ``{"billing/prod": 13}``.
    """

    instance: str
    releases: Mapping[str, int]
    source: str
    trouble: str
    labels: Mapping[str, str] | None = None
    layers: tuple[str, ...] | None = None
    rejected: Mapping[str, int] | None = None

    @classmethod
    def from_json(cls, data: bytes, **known: Any) -> Self:
        """Parse a stored report. ``known`` has the fields of a subclass. Raises SettingsError.

        :meta private:
        """
        try:
            fields = dict(parse_json(data))
            labels, layers, rejected = map(fields.get, ("labels", "layers", "rejected"))
            return cls(
                str(fields["instance"]),
                _numbers(fields["releases"]),
                str(fields["source"]),
                str(fields["trouble"]),
                {k: str(v) for k, v in labels.items()} if isinstance(labels, dict) else None,
                tuple(map(str, layers)) if isinstance(layers, list) else None,
                None if rejected is None else _numbers(rejected),
                **known,
            )
        except MALFORMED as error:
            problem = describe_malformed(error)
        raise SettingsError(f"a report cannot be read: {problem}")


def _numbers(stored: Any) -> dict[str, int]:
    return {str(name): int(number) for name, number in dict(stored).items()}


@dataclass(frozen=True, slots=True)
class Report(SettingsUser):
    """A report, together with the place where it is stored."""

    layer: Layer = field(kw_only=True)
    """The instance's own application and environment."""

    def known_layers(self) -> set[Layer]:
        """Return the layers that the instance is known to read.

        An older instance names only those that gave it a release. It reads each of their
        applications in the default environment and in its own.
        """
        names = (*self.releases, *(self.layers or ()))
        apps = {self.layer.app, *(name.partition("/")[0] for name in names)}
        return {Layer(app, env) for app in apps for env in (DEFAULT_ENV, self.layer.env)}

    def has_rejected(self, layer: Layer, number: int) -> bool:
        """Return whether the instance, which should run this release, could not apply it."""
        if self.rejected is not None:
            return self.rejected.get(str(layer)) == number
        # An older instance reports only an error, and never one for a failed callback.
        return bool(self.trouble) and self.releases.get(str(layer)) != number


def may_read(own: Layer, layer: Layer) -> bool:
    """Return whether the environment of the instances of ``own`` allows them to read a layer."""
    return layer.env in (DEFAULT_ENV, own.env)


@dataclass(frozen=True, slots=True)
class Audience:
    """The running instances that read a layer."""

    layer: Layer
    readers: Sequence[Report]
    unknown: str
    """Why some instances may be missing, or an empty string."""

    @classmethod
    def of(cls, layer: Layer, pointer: Pointer, reports: Iterable[Report], unknown: str) -> Self:
        """Select a layer's instances from the reports of all applications."""
        readers = []
        for report in reports:
            if layer in report.known_layers():
                readers.append(report)
            elif report.layers is None and may_read(report.layer, layer):
                # If it were up to date and inherited an active release, it would list it.
                would_list_it = pointer.release != 0 and not report.trouble
                if not would_list_it and not unknown:
                    unknown = "instances of an older version do not report what they inherit"
        return cls(layer, readers, unknown)

    def reach(self, pointer: Pointer, number: int) -> Reach:
        """Count the instances to which a pointer gives the canary of a release."""
        verdicts = [(each, _is_selected(each, pointer, number)) for each in self.readers]
        selected = [report for report, is_selected in verdicts if is_selected]
        lacks_labels = any(is_selected is None for _, is_selected in verdicts)

        unknown = self.unknown
        if not unknown and lacks_labels:
            unknown = "instances of an older version do not report their labels"

        rejecting = [each for each in selected if each.has_rejected(self.layer, number)]
        rejecting.sort(key=self._name)
        return Reach(
            len(selected),
            len(self.readers),
            unknown,
            selects_none=bool(self.readers) and not selected and not lacks_labels,
            rejected_by=tuple(map(self._name, rejecting)),
            first_error=rejecting[0].trouble if rejecting else "",
        )

    def _name(self, report: Report) -> str:
        """Name an instance, and say where ``users()`` lists it if that is not this layer."""
        if report.layer == self.layer:
            return report.instance
        return f"{report.instance} ({report.layer})"


def _is_selected(report: Report, pointer: Pointer, number: int) -> bool | None:
    """Return whether an instance gets a release, or None if that depends on unreported labels."""
    if report.labels is not None:
        return pointer.chosen_by(report.instance, report.labels) == number
    candidates = [{}, *(canary.labels for canary in pointer.trials)]
    verdicts = {pointer.chosen_by(report.instance, labels) == number for labels in candidates}
    return verdicts.pop() if len(verdicts) == 1 else None
