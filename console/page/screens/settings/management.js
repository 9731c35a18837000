// Controls that create applications and environments, and import, export, compare and copy settings.
export const NewApplication = () => null;
export const Tools = () => null;
