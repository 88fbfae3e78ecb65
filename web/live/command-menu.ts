/** Menus whose entries are commands rather than values. */

/** The keys with which a closed menu would step to an entry, and so run it unseen. */
const STEPPING = /^(Arrow|Page|Home$|End$|\S$)/;

/** The first entry of `menu` is its title, with an empty value. The others have their index. */
export function onCommand(menu: HTMLSelectElement, run: (index: number) => void): void {
  menu.addEventListener("keydown", (event) => {
    if (!STEPPING.test(event.key) || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    if (event.key.startsWith("Arrow")) menu.showPicker();
  });
  menu.addEventListener("change", () => {
    const { value } = menu;
    menu.value = "";
    if (value !== "") run(Number(value));
  });
}
